using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Oracle;

/// <summary>The calls of all clients and their results, ordered by simulation step.</summary>
/// <remarks>
/// Commands are unique and a strong query returns the whole state, so linearizability (Herlihy, Wing 1990) can be checked exactly without a
/// search. The final log defines the order. Every read must be a prefix of it that contains all commands acknowledged before the read
/// started, and none submitted after it completed. Operations that do not overlap in time must have the same order in the log.
/// </remarks>
internal sealed class ClientHistory
{
    private readonly Dictionary<ulong, Call> _calls = [];
    private readonly Dictionary<ClusterNode, List<Call>> _open = [];
    private readonly HashSet<string> _submitted = [];
    private readonly List<ulong> _answeredNow = [];

    /// <summary>Calls that were acknowledged.</summary>
    public int Acknowledged { get; private set; }

    /// <summary>Strong reads that were answered.</summary>
    public int Reads { get; private set; }

    /// <summary>The pending calls of running processes.</summary>
    public IEnumerable<ulong> Open => _calls.Where(c => c.Value.End is null && !c.Value.IsCrashed).Select(c => c.Key);

    public bool IsSubmitted(string command) => _submitted.Contains(command);

    /// <summary>Records the start of a call.</summary>
    public void Begin(ClusterNode node, in ClusterInput input, long step)
    {
        _submitted.UnionWith(input.Commands);
        SubmitMode? mode = input.Kind == InputKind.Submit ? input.Mode : null;
        var call = new Call(node, mode, [.. input.Commands], input.IsStrong, step)
        {
            Token = input.Token,
            At = node.Now,
            IsUnknown = input.IsUnknown,
        };
        _calls.Add(input.Token, call);
        if (!_open.TryGetValue(node, out var open))
            _open.Add(node, open = []);
        open.Add(call);
    }

    /// <summary>Returns the pending calls of a node.</summary>
    public IReadOnlyList<OpenCall> OpenOn(ClusterNode node) =>
        _open.TryGetValue(node, out var open) ? [.. open.Select(c => c.Describe())] : [];

    public OpenCall? Find(ulong token) => _calls.TryGetValue(token, out var call) ? call.Describe() : null;

    /// <summary>Whether a call has completed successfully.</summary>
    public bool IsServed(ulong token) => _calls.TryGetValue(token, out var call) && call.IsServed;

    public long StartStepOf(ulong token) => _calls.TryGetValue(token, out var call) ? call.Begin : long.MaxValue;

    /// <summary>Strong reads answered on a node by the input that was just handled.</summary>
    public IReadOnlyList<ulong> AnsweredNow(ClusterNode node)
    {
        _answeredNow.Clear();
        foreach ((var token, var done) in node.Queries)
        {
            if (done.Outcome == QueryOutcome.Answered && _calls.TryGetValue(token, out var call) && call.End is null && call.IsStrong)
                _answeredNow.Add(token);
        }

        return _answeredNow;
    }

    /// <summary>Collects the calls that have completed on a node.</summary>
    public void Complete(ClusterNode node, long step)
    {
        foreach ((var token, var done) in node.Commands)
        {
            if (!_calls.TryGetValue(token, out var call) || call.End is not null)
                continue;
            call.End = step;
            call.Outcome = done;
            call.IsServed = done.IsSuccess;
            if (done.IsSuccess && call.Mode == SubmitMode.WaitForCommit)
                CheckExecuted(node, call, done);
        }

        foreach ((var token, var done) in node.Queries)
        {
            if (!_calls.TryGetValue(token, out var call) || call.End is not null)
                continue;
            call.End = step;
            call.IsServed = done.Outcome == QueryOutcome.Answered;
            if (done.Outcome == QueryOutcome.Answered && call.IsStrong)
            {
                call.Answer = JournalMachine.Decode(done.Result.Span);
                Reads++;
            }
        }

        // Keep only the pending calls.
        if (node.Commands.Count + node.Queries.Count > 0)
            _open.GetValueOrDefault(node)?.RemoveAll(static c => c.End is not null);
        node.Commands.Clear();
        node.Queries.Clear();
    }

    public void Crashed(ClusterNode node)
    {
        foreach (var call in _calls.Values.Where(c => c.Node == node))
            call.IsCrashed = true;
        _open.Remove(node);
    }

    /// <summary>Records that a node reported a rollback of its committed entries, starting at an index.</summary>
    public void Reverted(ClusterNode node, ulong from)
    {
        foreach (var call in _calls.Values)
        {
            if (call.Node == node && call.Outcome.AssignedRange is { } range && range.End.Value >= from)
                call.IsReverted = true;
        }
    }

    /// <summary>Checks the whole history against the final order of commands.</summary>
    public void Verify(IReadOnlyList<string> final, bool isMajority)
    {
        var position = new Dictionary<string, int>();
        for (var i = 0; i < final.Count; i++)
        {
            if (!position.TryAdd(final[i], i))
                throw new InvariantViolationException("own-entry", $"{final[i]} is in the log twice");
        }

        foreach (var call in _calls.Values.Where(c => c.Mode is not null))
            VerifyCommand(call, position, isMajority);
        if (isMajority)
            VerifyOrder(final, position);
    }

    private static void VerifyCommand(Call call, Dictionary<string, int> position, bool isMajority)
    {
        var isKept = call.Commands.All(position.ContainsKey);
        var isThere = call.Commands.Any(position.ContainsKey);
        var commands = string.Join(',', call.Commands);

        // During catch-up a member may receive a prefix of a batch and, if the batch was not acknowledged, become leader with that prefix.
        string[] kept = [.. call.Commands.TakeWhile(position.ContainsKey)];
        var isPrefix = call.Commands.Count(position.ContainsKey) == kept.Length
            && kept.Select((c, i) => position[c] == position[kept[0]] + i).All(static isNext => isNext);
        if (!isPrefix)
            throw new InvariantViolationException("acknowledged", $"of the batch {commands} parts are in the log that do not belong together");
        if (call.End is null)
            return;
        if (call.Outcome.Failure?.Outcome == OfflineOutcome.NotSubmitted && isThere)
            throw new InvariantViolationException("own-entry", $"{commands} is in the log although it was never submitted");
        var isAcknowledged = call.Outcome.IsSuccess && call.Mode == SubmitMode.WaitForCommit;
        if (isAcknowledged && !isKept && (isMajority || (!call.IsReverted && !call.IsCrashed)))
            throw new InvariantViolationException("acknowledged", $"{commands} was acknowledged by {call.Node.Name} and is lost");
    }

    private void VerifyOrder(IReadOnlyList<string> final, Dictionary<string, int> position)
    {
        // Each operation's position in the log: the range of a write, or the end of the prefix that a read saw.
        List<(long Begin, long End, int From, int To, string What)> seen = [];
        foreach (var call in _calls.Values.Where(c => c.End is not null))
        {
            if (call.Mode == SubmitMode.WaitForCommit && call.Outcome.IsSuccess)
            {
                seen.Add((call.Begin, call.End!.Value, position[call.Commands[0]], position[call.Commands[^1]] + 1,
                    string.Join(',', call.Commands)));
            }
            else if (call.Answer is { } answer)
            {
                var state = answer.Length == 0 ? [] : answer.Split(',');
                if (state.Length > final.Count || !state.SequenceEqual(final.Take(state.Length)))
                    throw new InvariantViolationException("linearizable", $"a strong read saw [{answer}], which is no prefix of the log");
                seen.Add((call.Begin, call.End!.Value, state.Length, state.Length, $"read of {state.Length}"));
            }
        }

        seen.Sort(static (a, b) => a.End.CompareTo(b.End));
        var byBegin = seen.OrderBy(static s => s.Begin).ToList();
        var done = 0;
        (int To, string What) latest = (0, "");
        foreach (var next in byBegin)
        {
            while (done < seen.Count && seen[done].End < next.Begin)
            {
                if (seen[done].To > latest.To)
                    latest = (seen[done].To, seen[done].What);
                done++;
            }

            if (next.From < latest.To)
                throw new InvariantViolationException("linearizable", $"{next.What} began after {latest.What} had ended and does not see it");
        }

        foreach (var call in _calls.Values.Where(c => c.Mode is not null && position.ContainsKey(c.Commands[0])))
        {
            var at = position[call.Commands[0]];
            foreach (var read in seen)
            {
                if (read.From == read.To && read.End < call.Begin && read.To > at)
                    throw new InvariantViolationException("linearizable", $"{read.What} saw {call.Commands[0]} before it was submitted");
            }
        }
    }

    private void CheckExecuted(ClusterNode node, Call call, in CommandCompletion done)
    {
        Acknowledged++;
        if (done.AssignedRange is not { } range)
            throw new InvariantViolationException("own-entry", $"{node.Name} acknowledged {call.Commands[0]} without an index");
        for (var i = 0; i < call.Commands.Length; i++)
        {
            var index = new LogIndex(range.Start.Value + (ulong)i);
            string? there = null;
            if (node.Log.TryGet(index, out var entry))
                there = JournalMachine.Decode(entry.Bytes.Span[(node.Settings.IsMajorityMode ? 1 : 0)..]);
            if (there != call.Commands[i] || index > node.Core.Committed.Index)
                throw new InvariantViolationException("own-entry",
                    $"{node.Name} acknowledged {call.Commands[i]} at {index}, where its log has {there ?? "nothing"}; {node}");
        }
    }

    private sealed record Call(ClusterNode Node, SubmitMode? Mode, string[] Commands, bool IsStrong, long Begin)
    {
        public ulong Token { get; init; }

        public TimeSpan At { get; init; }

        public bool IsUnknown { get; init; }

        public bool IsServed { get; set; }

        public long? End { get; set; }

        public CommandCompletion Outcome { get; set; }

        public string? Answer { get; set; }

        public bool IsCrashed { get; set; }

        public bool IsReverted { get; set; }

        public OpenCall Describe() => new(Token, Begin, At, Mode, IsStrong, Commands) { IsUnknown = IsUnknown };
    }
}

/// <summary>A read-only description of a call.</summary>
/// <param name="Token">Its token.</param>
/// <param name="Begin">The step at which it was made.</param>
/// <param name="At">The start time, on the clock of its node.</param>
/// <param name="Mode">The submit mode, or null for a query.</param>
/// <param name="IsStrong">Whether a query is strong.</param>
/// <param name="Commands">Its commands.</param>
internal readonly record struct OpenCall(ulong Token, long Begin, TimeSpan At, SubmitMode? Mode, bool IsStrong, string[] Commands)
{
    /// <summary>Whether the query is one that the state machine does not support.</summary>
    public bool IsUnknown { get; init; }

    public string Description => Mode is { } mode ? $"{mode} {string.Join(',', Commands)}" : "query";

    public string? Last => Commands.LastOrDefault();

    /// <summary>Returns the call's timeout, or null if the call may wait until the leader changes.</summary>
    public TimeSpan? Timeout(RaftSettings settings) => Mode switch
    {
        null => settings.QueryTimeout,
        SubmitMode.WaitForAppend => settings.ForwardTimeout,
        _ => null,
    };
}
