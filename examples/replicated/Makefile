# Needs the installed library: pkg-config --modversion coxswain-kvstore
CXXFLAGS += -std=c++20 $(shell pkg-config --cflags coxswain-kvstore)
LDLIBS += $(shell pkg-config --libs coxswain-kvstore)

board: board.o
	$(CXX) $(LDFLAGS) $< $(LDLIBS) -o $@
