#include "test/model/trace.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <sstream>

#include "test/model/inspector.h"
#include "test/model/member.h"

namespace raft {
namespace {

struct Node : Member {
    using Member::Member;
    std::optional<Durable> saved;
    bool hold_disk = false;
    bool isolated = false;
};

class Group {
  public:
    std::string run(const std::string& line) {
        out_.clear();
        std::istringstream in(line);
        std::string command;
        in >> command;
        if (command == "quietly") {
            std::string rest;
            std::getline(in >> std::ws, rest);
            quietly(rest);
        } else if (command == "settle") {
            std::uint64_t count = 0;
            in >> count;
            settle(count);
        } else if (command == "nodes") {
            make(in);
        } else if (command == "log") {
            give_log(in);
        } else if (command == "stabilize") {
            std::set<std::uint64_t> only;
            for (std::uint64_t n = 0; in >> n;)
                only.insert(n);
            stabilize(only);
        } else if (command == "status") {
            status();
        } else if (command == "deliver" || command == "drop" || command == "keep" ||
                   command == "late") {
            move(in, command);
        } else if (command == "say") {
            say_it(in);
        } else if (command == "pass") {
            std::uint64_t ms = 0;
            in >> ms;
            for (auto& [id, node] : nodes_)
                node.pass(ms);
        } else {
            at_node(command, in);
        }
        return out_.empty() ? "ok\n" : out_;
    }

  private:
    template <class... Args>
    void say(fmt::format_string<Args...> format, Args&&... args) {
        out_ += fmt::format(format, std::forward<Args>(args)...) + "\n";
    }

    void quietly(const std::string& command) {
        std::istringstream lines(run(command));
        out_.clear();
        for (std::string line; std::getline(lines, line);)
            if (line.find(" of term ") != std::string::npos || line.ends_with(": diverged"))
                say("{}", line);
    }

    void settle(std::uint64_t count) {
        std::string all;
        for (std::uint64_t i = 0; i < count; ++i) {
            out_.clear();
            for (auto& [id, node] : nodes_) {
                tick(node);
                carry_out(id, node);
            }
            stabilize({});
            std::istringstream lines(out_);
            for (std::string line; std::getline(lines, line);)
                if (line.find(" of term ") != std::string::npos) all += line + "\n";
        }
        out_ = all;
    }

    void make(std::istringstream& in) {
        std::uint64_t voters = 0;
        std::uint64_t learners = 0;
        in >> voters;
        promise_ms_ = 0;
        names_terms_ = one_entry_ = false;
        window_ = CoreOptions().max_inflight_messages;
        priorities_.clear();
        for (std::string word; in >> word;) {
            std::uint64_t id = 0;
            if (word == "learners") in >> learners;
            if (word == "lease") promise_ms_ = 100;
            if (word == "promise") in >> promise_ms_;
            if (word == "named") names_terms_ = true;
            if (word == "one-entry") one_entry_ = true;
            if (word == "window") in >> window_;
            if (word == "priority") in >> id >> priorities_[NodeId(id)];
        }
        nodes_.clear();
        network_.clear();
        kept_.clear();
        founders_ = numbered_members(voters, learners);
        for (const Peer& peer : founders_.peers)
            add_node(peer.id);
    }

    Durable empty_disk(NodeId id) const {
        return founders_.find(id) != nullptr ? Durable::founding(founders_) : Durable();
    }

    void add_node(NodeId id) {
        CoreOptions options = trace_options(id, promise_ms_, names_terms_);
        options.priority = priorities_[id];
        options.max_inflight_messages = window_;
        if (one_entry_) options.max_message_bytes = 1;
        nodes_.try_emplace(id, options, empty_disk(id));
    }

    void give_log(std::istringstream& in) {
        std::uint64_t id = 0;
        in >> id;
        Node& node = nodes_.at(NodeId(id));
        Durable disk = node.disk();
        for (std::uint64_t term = 0; in >> term;) {
            disk.entries.push_back({Term(term), disk.entries.back().index + 1, EntryType::kData,
                                    std::make_shared<const std::string>("old")});
            disk.hard = {Term(term), kNobody};
        }
        node.start(std::move(disk));
    }

    // False: the command is not one that starts the member again.
    bool restart(const std::string& command, Node& node, std::istringstream& in) {
        Durable disk = node.disk();
        std::string word;
        std::uint64_t value = 0;
        if (command == "restart") {
            if (in >> word >> value) set_promise(node.options(), value);
        } else if (command == "roll-back") {
            disk = node.saved.value();
        } else if (command == "empty") {
            disk = empty_disk(node.core().id());
        } else if (command == "damage" || command == "lose") {
            in >> value;
            disk = disk.cut(value, command == "damage");
        } else {
            return false;
        }
        node.start(std::move(disk));
        return true;
    }

    void at_node(const std::string& command, std::istringstream& in) {
        std::uint64_t number = 0;
        in >> number;
        const NodeId id(number);
        Node& node = nodes_.at(id);
        if (restart(command, node, in)) return carry_out(id, node);
        Core& core = node.core();
        std::string word;
        std::uint64_t value = 0;
        if (command == "tick") {
            if (!(in >> value)) value = 1;
            for (std::uint64_t i = 0; i < value; ++i)
                tick(node);
        } else if (command == "clock") {
            in >> value;
            node.pass(value);
        } else if (command == "timeout") {
            Inspector::fire_timer(core);
        } else if (command == "end-deferral") {
            core.end_deferral();
        } else if (command == "wait") {
            Inspector::wait(core);
        } else if (command == "write") {
            if (!node.is_writing()) return say("no write is under way");
            node.finish_write();
        } else if (command == "save") {
            node.saved = node.disk();
        } else if (command == "campaign") {
            const std::uint64_t before = core.counters().campaigns;
            for (int i = 0; i < 1000 && core.counters().campaigns == before; ++i)
                tick(node);
            if (core.counters().campaigns == before) say("{}: does not campaign", id);
        } else if (command == "step") {
            for (Message& m : take_to(id))
                core.step(std::move(m));
        } else if (command == "hold-disk") {
            node.hold_disk = true;
        } else if (command == "disk") {
            node.hold_disk = false;
            finish_writes(id, node);
        } else if (command == "isolate" || command == "rejoin") {
            node.isolated = command == "isolate";
        } else if (command == "low-space" || command == "has-space") {
            core.set_low_space(command == "low-space");
        } else if (command == "propose") {
            in >> word;
            answer(core.propose(std::make_shared<const std::string>(word), ++context_));
        } else if (command == "read") {
            in >> value;
            answer(core.read_index(value));
        } else if (command == "transfer") {
            in >> value;
            answer(core.transfer(NodeId(value)));
        } else if (command == "unreachable") {
            in >> value;
            core.unreachable(NodeId(value));
        } else if (command == "change") {
            static const std::map<std::string, ChangeKind> kinds{
                {"add-voter", ChangeKind::kAddVoter},
                {"add-learner", ChangeKind::kAddLearner},
                {"promote", ChangeKind::kPromote},
                {"remove", ChangeKind::kRemove},
                {"update", ChangeKind::kUpdate}};
            ChangeRequest request{{id, ++context_}, {}};
            while (in >> word >> value) {
                request.changes.push_back({kinds.at(word), {NodeId(value), false, ""}});
                add_node(NodeId(value));
            }
            answer(core.propose_config(request, context_));
        } else {
            say("unknown command {}", command);
        }
        carry_out(id, node);
    }

    static void tick(Node& node) {
        node.pass(10);
        node.core().tick();
    }

    void answer(Reject reject) {
        static const char* const names[] = {"taken",     "not leader",     "transferring",
                                            "busy",      "change pending", "exists",
                                            "not found", "not a learner",  "learner not ready",
                                            "unhealthy", "malformed"};
        say("{}", names[static_cast<std::size_t>(reject)]);
    }

    void carry_out(NodeId id, Node& node) {
        while (node.core().has_effects()) {
            Effects e = node.carry_out();
            if (e.status)
                say("{}: {} of term {}, leader {}", id, role_name(e.status->role), e.status->term,
                    e.status->leader);
            if (e.diverged) say("{}: diverged", id);
            if (e.repaired) say("{}: repaired", id);
            if (e.hard_state)
                say("{}: write term {} vote {}", id, e.hard_state->term, e.hard_state->vote);
            for (const Entry& entry : e.entries)
                say("{}: write {}/{}", id, entry.index, entry.term);
            for (const Message& m : e.messages)
                say("{}: send {}", id, printable(m));
            for (const Entry& entry : e.committed)
                say("{}: apply {}/{}{}", id, entry.index, entry.term,
                    entry.type == EntryType::kConfig ? " config"
                    : entry.payload                  ? " " + *entry.payload
                                                     : "");
            for (const auto& read : e.reads)
                say("{}: read {} at {}", id, read.context, read.index);
            for (const auto& r : e.rejected) {
                out_ += fmt::format("{}: rejected {}: ", id, r.context);
                answer(r.reason);
            }
            for (const NodeId to : e.snapshots)
                say("{}: snapshot for {}", id, to);
            for (Message& m : e.messages)
                if (!node.isolated && nodes_.count(m.to) != 0 && !nodes_.at(m.to).isolated)
                    network_.push_back(std::move(m));
        }
    }

    static std::string printable(const Message& m) {
        Message copy = m;
        copy.payload = nullptr;
        for (Entry& e : copy.entries)
            if (e.type == EntryType::kConfig) e.payload = nullptr;
        std::string text = to_string(copy);
        if (m.type == MessageType::kPropose) text += " " + *m.payload;
        return text;
    }

    bool finish_writes(NodeId id, Node& node) {
        if (node.hold_disk || !node.is_writing()) return false;
        while (node.is_writing())
            node.finish_write();
        carry_out(id, node);
        return true;
    }

    std::vector<Message> take_to(NodeId id) {
        std::vector<Message> out;
        std::deque<Message> rest;
        for (Message& m : network_) {
            if (m.to == id) {
                out.push_back(std::move(m));
            } else {
                rest.push_back(std::move(m));
            }
        }
        network_ = std::move(rest);
        return out;
    }

    void stabilize(const std::set<std::uint64_t>& only) {
        bool busy = true;
        for (int rounds = 0; busy && rounds < 200; ++rounds) {
            busy = false;
            for (auto& [id, node] : nodes_) {
                if (!only.empty() && only.count(id.value()) == 0) continue;
                busy = finish_writes(id, node) || busy;
                auto messages = take_to(id);
                busy = busy || !messages.empty();
                for (Message& m : messages) {
                    if (node.isolated) continue;
                    node.core().step(std::move(m));
                    carry_out(id, node);
                }
            }
        }
        if (busy) say("not stable after 200 rounds");
    }

    void move(std::istringstream& in, const std::string& command) {
        std::uint64_t from = 0;
        std::uint64_t to = 0;
        char dash = 0;
        char arrow = 0;
        std::string type;
        std::size_t skip = 0;
        if (!(in >> from >> dash >> arrow >> to)) {
            network_.insert(network_.end(), kept_.begin(), kept_.end());
            return kept_.clear();
        }
        in >> type >> skip;
        std::deque<Message>& source = command == "late" ? kept_ : network_;
        std::deque<Message> rest;
        std::vector<Message> taken;
        for (Message& m : source) {
            const bool is_chosen =
                m.from == NodeId(from) && m.to == NodeId(to) &&
                (type.empty() || (type == message_type_name(m.type) && skip-- == 0));
            if (is_chosen) taken.push_back(m);
            if (!is_chosen || command == "keep") rest.push_back(std::move(m));
        }
        if (type.empty() || taken.empty()) say("{} messages", taken.size());
        if (command == "keep") kept_.insert(kept_.end(), taken.begin(), taken.end());
        source = std::move(rest);
        if (command != "deliver" && command != "late") return;
        Node& node = nodes_.at(NodeId(to));
        for (Message& m : taken) {
            node.core().step(std::move(m));
            carry_out(NodeId(to), node);
        }
    }

    void say_it(std::istringstream& in) {
        std::uint64_t from = 0;
        std::uint64_t to = 0;
        std::uint64_t term = 0;
        char c = 0;
        std::string type;
        in >> from >> c >> c >> to >> type >> term;
        Message m;
        m.type = MessageType::kPreVote;
        while (message_type_name(m.type) != type && m.type != kLastMessageType)
            m.type = static_cast<MessageType>(static_cast<int>(m.type) + 1);
        m.from = NodeId(from);
        m.to = NodeId(to);
        m.term = Term(term);
        if (type == "Vote" || type == "PreVote") {
            m.index = Index(99);
            m.log_term = Term(term - 1);
        }
        nodes_.at(m.to).core().step(std::move(m));
        carry_out(NodeId(to), nodes_.at(NodeId(to)));
    }

    void status() {
        for (auto& [id, node] : nodes_) {
            const Core& c = node.core();
            std::string terms;
            for (Index i = c.log().first_index(); i <= c.log().last_index(); ++i)
                terms += fmt::format(" {}", *c.log().term(i));
            std::string members;
            for (const Peer& p : c.config().peers)
                members += fmt::format(" {}{}{}", p.id, p.learner ? "?" : "", p.joining ? "!" : "");
            if (c.config().joint()) members += " before";
            for (const Peer& p : c.config().outgoing)
                members += fmt::format(" {}", p.id);
            say("{}: {} term {} leader {} commit {} log{} members{}{}{}", id, role_name(c.role()),
                c.term(), c.leader(), c.log().commit(), terms, members,
                c.repairing() ? " repairing" : "", c.dispensable() ? " dispensable" : "");
        }
    }

    std::map<NodeId, Node> nodes_;
    std::deque<Message> network_;
    std::deque<Message> kept_;
    std::string out_;
    std::uint64_t context_ = 0;
    Config founders_;
    std::uint64_t promise_ms_ = 0;
    bool names_terms_ = false;
    bool one_entry_ = false;
    std::size_t window_ = 0;
    std::map<NodeId, Priority> priorities_;
};

}  // namespace

std::string run_trace(const std::string& text) {
    Group group;
    std::string found;
    std::istringstream in(text);
    std::string line;
    std::string commands;
    bool output = false;
    const auto run = [&] {
        std::istringstream list(commands);
        for (std::string command; std::getline(list, command);)
            found += group.run(command);
        commands.clear();
    };
    // A block is command lines, "----", output lines, an empty line; '#' begins a comment.
    while (std::getline(in, line)) {
        if (output) {
            if (!line.empty()) continue;
            output = false;
        }
        if (line == "----") {
            found += "----\n";
            run();
            output = true;
            found += "\n";
            continue;
        }
        if (line.empty() || line[0] == '#') {
            if (!line.empty() || commands.empty()) {
                if (!line.empty()) found += line + "\n";
            }
            continue;
        }
        commands += line + "\n";
        found += line + "\n";
    }
    return found;
}

}  // namespace raft
