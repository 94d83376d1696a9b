# Needs the installed libraries: cmake -B build -DCMAKE_PREFIX_PATH=PREFIX && cmake --build build
cmake_minimum_required(VERSION 3.16)
project(server CXX)
find_package(Coxswain 0.1 REQUIRED COMPONENTS etcd)
add_executable(server server.cc)
target_link_libraries(server PRIVATE Coxswain::etcd)
