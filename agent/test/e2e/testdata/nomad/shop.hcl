# Requests go through an ingress gateway to api, and from there through a terminating gateway to a database outside.
# Without a container, Envoy finds the socket alloc/tmp/consul_grpc.sock only in the allocation's folder.
variable "program" { type = string }
variable "envoy" { type = string }
variable "release" { default = "v1" }

locals {
  envoy_args = ["-c", "$${NOMAD_SECRETS_DIR}/envoy_bootstrap.json", "--concurrency", "1", "--disable-hot-restart"]
}

job "shop" {
  group "api" {
    network {
      mode = "bridge"
      port "files" { to = 8080 }
    }
    update {
      canary           = 1
      min_healthy_time = "0s"
    }
    restart { delay = "1s" }
    service {
      name = "api"
      port = "8080"
      tags = [var.release]
      check {
        expose   = true
        name     = "through the proxy"
        type     = "http"
        path     = "/greeting"
        interval = "2s"
        timeout  = "30s"
      }
      connect {
        sidecar_service {
          proxy {
            upstreams {
              destination_name = "db"
              local_bind_port  = 5432
            }
          }
        }
        sidecar_task {
          driver = "raw_exec"
          config {
            command  = var.envoy
            work_dir = "${NOMAD_ALLOC_DIR}/.."
            args     = local.envoy_args
          }
        }
      }
    }
    task "serve" {
      driver = "raw_exec"
      config {
        command = var.program
        args    = ["-test.run=^TestNomad$"]
      }
      env {
        E2E_FILES = "${NOMAD_TASK_DIR}"
        RELEASE   = var.release # another one replaces the task
      }
      consul {}
      template {
        destination = "local/greeting"
        change_mode = "noop"
        data        = "{{ key `shop/greeting` }}{{ range service `db` }} {{ .Address }}{{ end }}"
        wait {
          min = "100ms"
          max = "1s"
        }
      }
      service {
        name        = "files"
        port        = "files"
        tags        = ["live"]
        canary_tags = ["canary"]
        meta { release = var.release }
        check {
          name     = "listens"
          type     = "tcp"
          interval = "2s"
          timeout  = "30s"
        }
        check {
          name     = "greets"
          type     = "script"
          command  = "/bin/grep"
          args     = ["-v", "closed", "${NOMAD_TASK_DIR}/greeting"]
          interval = "2s"
          timeout  = "30s"
        }
      }
    }
  }

  group "ingress" {
    network {
      mode = "host"
    }
    service {
      name = "entrance"
      connect {
        gateway {
          proxy {}
          ingress {
            listener {
              port = 8081
              service { name = "api" }
            }
          }
        }
        sidecar_task {
          driver = "raw_exec"
          config {
            command  = var.envoy
            work_dir = "${NOMAD_ALLOC_DIR}/.."
            args     = local.envoy_args
          }
        }
      }
    }
  }

  # This instance is registered with the address of the machine, which its own network does not have.
  group "bridged-ingress" {
    network {
      mode = "bridge"
      port "in" {
        static = 8082
        to     = 8081
      }
    }
    service {
      name = "entrance"
      port = "in"
      connect {
        gateway {
          proxy {}
          ingress {
            listener {
              port = 8081
              service { name = "api" }
            }
          }
        }
        sidecar_task {
          driver = "raw_exec"
          config {
            command  = var.envoy
            work_dir = "${NOMAD_ALLOC_DIR}/.."
            args     = local.envoy_args
          }
        }
      }
    }
  }

  group "terminating" {
    network {
      mode = "bridge"
    }
    service {
      name = "exit"
      connect {
        gateway {
          proxy {}
          terminating {
            service { name = "db" }
          }
        }
        sidecar_task {
          driver = "raw_exec"
          config {
            command  = var.envoy
            work_dir = "${NOMAD_ALLOC_DIR}/.."
            args     = local.envoy_args
          }
        }
      }
    }
  }
}
