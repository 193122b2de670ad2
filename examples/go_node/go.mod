module caspaxos

go 1.18
