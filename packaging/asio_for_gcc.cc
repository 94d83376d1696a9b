// GCC and Clang mangle the names of Asio's require() and prefer() specializations differently. GCC
// compiles this file into a library that Clang built, so that programs built by either can link it.
#include <boost/asio/impl/any_completion_executor.ipp>
#include <boost/asio/impl/any_io_executor.ipp>
