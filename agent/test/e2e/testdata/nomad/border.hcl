# A mesh gateway.
variable "envoy" { type = string }

job "border" {
  group "mesh" {
    network {
      mode = "bridge"
      port "wan" {}
    }
    service {
      name = "border"
      port = "wan"
      connect {
        gateway {
          proxy {}
          mesh {}
        }
        sidecar_task {
          driver = "raw_exec"
          config {
            command  = var.envoy
            work_dir = "${NOMAD_ALLOC_DIR}/.."
            args     = ["-c", "${NOMAD_SECRETS_DIR}/envoy_bootstrap.json", "--concurrency", "1", "--disable-hot-restart"]
          }
        }
      }
    }
  }
}
