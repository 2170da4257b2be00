using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Simulation.Persistence;

/// <summary>
/// Checks Raft's safety under <c>Majority</c>. It records the votes and acknowledgements that members send, which must survive their
/// restarts.
/// </summary>
internal sealed class DisksOracle
{
    private readonly Dictionary<(GroupMember Voter, Term Term), GroupMember> _votes = [];
    private readonly Dictionary<Term, GroupMember> _leaders = [];
    private readonly Dictionary<GroupMember, (Term Term, LogCursor Granted)> _promises = [];
    private readonly Dictionary<Process, int> _compared = [];
    private readonly List<string> _history = [];
    private readonly HashSet<string> _acknowledged = new(StringComparer.Ordinal);
    private string? _bootstrapEntry;

    /// <summary>The minimum number of commands that a strong read must see if it starts now.</summary>
    public int Floor { get; private set; }

    /// <summary>Records a message that a member sends.</summary>
    public void Sent(Process from, Process to, ReadOnlySpan<byte> message)
    {
        var promise = _promises.GetValueOrDefault(from.Member);
        if (promise.Term < from.Core.Term)
            promise = (from.Core.Term, LogCursor.Zero);
        switch ((RaftMessageKind)message[0])
        {
            case RaftMessageKind.RequestVote when RequestVote.TryRead(message, true, out var request):
                NoteVote(from.Member, request.Term, from.Member);
                break;
            case RaftMessageKind.RequestVoteResponse when RequestVoteResponse.TryRead(message, true, out var vote):
                if (vote.Vote == Vote.Granted)
                    NoteVote(from.Member, vote.Term, to.Member);
                break;
            case RaftMessageKind.AppendEntriesResponse when AppendEntriesResponse.TryRead(message, true, out var answer):
                if (answer.Vote == Vote.Granted && answer.Term == promise.Term
                    && answer.LastIndex > promise.Granted.Index && from.Log.TermAt(answer.LastIndex) is { } term)
                    promise.Granted = new LogCursor(term, answer.LastIndex);
                break;
        }

        _promises[from.Member] = promise;
    }

    /// <summary>Checks the state that a member has recovered from its disk.</summary>
    public void Started(Process process)
    {
        var (term, granted) = _promises.GetValueOrDefault(process.Member);
        var (core, log) = (process.Core, process.Log);
        if (core.Term < term)
            Fail("promises are kept", $"{process} has spoken in term {term}");
        if (core.VotedFor is var vote && _votes.TryGetValue((process.Member, core.Term), out var given) && vote != given)
            Fail("promises are kept", $"{process} remembers a vote for {vote}, and has given it to {given}");

        // A later leader may have truncated the entry, so check it only within the same term.
        if (core.Term == term && granted.Index > log.Available.Start && log.TermAt(granted.Index) != granted.Term)
            Fail("promises are kept", $"{process} has answered for {granted}");
    }

    /// <summary>Checks a member when the effects of a step are released.</summary>
    public void CheckStep(Process process)
    {
        var (core, state) = (process.Core, process.Machine.State);
        if (core.Role == RaftRole.Leader && !_leaders.TryAdd(core.Term, process.Member) && _leaders[core.Term] != process.Member)
            Fail("one leader in a term", $"{process} and {_leaders[core.Term]}");
        if (!core.Committed.Index.IsZero && process.Log.TryGet(LogIndex.One, out var first)
            && $"{first.Term} {Convert.ToHexString(first.Bytes.Span)}" is var bootstrapEntry && (_bootstrapEntry ??= bootstrapEntry) != bootstrapEntry)
            Fail("one founding", $"{process} has committed another one");
        for (var i = Math.Min(_compared.GetValueOrDefault(process), state.Count); i < state.Count; i++)
        {
            if (i == _history.Count)
                _history.Add(state[i]);
            else if (_history[i] != state[i])
                Fail("what is committed stays", $"{process} has {state[i]} where {_history[i]} was committed");
        }

        _compared[process] = state.Count;
    }

    public void Acknowledged(string command)
    {
        _acknowledged.Add(command);
        Floor = Math.Max(Floor, _history.LastIndexOf(command) + 1);
    }

    public void Read(Process process, int floor, int commands)
    {
        if (commands < floor)
            Fail("reads are linearizable", $"{process} is answered {commands} commands, and {floor} were acknowledged before");
    }

    /// <summary>Checks that an idle member has every acknowledged command.</summary>
    public void CheckFinal(Process process)
    {
        if (_acknowledged.Except(process.Machine.State, StringComparer.Ordinal).FirstOrDefault() is { } lost)
            Fail("what is committed stays", $"{process} lacks {lost}, which was acknowledged");
    }

    private static void Fail(string rule, string detail) => throw new InvariantViolationException(rule, detail);

    private void NoteVote(GroupMember voter, Term term, GroupMember candidate)
    {
        if (!_votes.TryAdd((voter, term), candidate) && _votes[(voter, term)] != candidate)
            Fail("promises are kept", $"{voter} votes for {candidate} and {_votes[(voter, term)]} in term {term}");
    }
}
