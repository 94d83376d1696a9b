module operations

go 1.25
