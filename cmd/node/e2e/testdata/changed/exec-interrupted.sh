# An operator interrupts the sender to end the command. With a time limit of its own, the command still ends.
dev -hcl='disable_remote_exec = false'
await concord lock job true
interrupt() {
  rm -f begun finished
  concord exec -wait=2s "flock busy $1 sh -c 'touch begun; sleep 8; touch finished'" &
  await test -e begun
  kill $!
  exits 1 wait $!
  flock busy true
}
interrupt env
right [ ! -e finished ]
interrupt 'timeout 4'
[ ! -e finished ]
