using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Simulation.Raft.Cluster;

/// <summary>
/// Checks call outcomes: every call completes once, a successful call returns the index of its own entry, and in Majority a strong query
/// sees all commands acknowledged before it started. Assumes that commands are unique.
/// </summary>
internal sealed class CallLedger
{
    private readonly SortedDictionary<ulong, Call> _open = [];
    private readonly List<string> _acknowledged = [];

    public void Submitted(ClusterNode node, ulong token, SubmitMode mode, string[] commands) =>
        _open.Add(token, new Call(node, mode, commands, 0));

    public void Queried(ClusterNode node, ulong token, bool isStrong) =>
        _open.Add(token, new Call(node, SubmitMode.WaitForCommit, [], isStrong && node.Settings.IsMajorityMode ? _acknowledged.Count : 0));

    public void Completed(ClusterNode node, CommandCompletion done)
    {
        if (!_open.Remove((ulong)done.Token, out var call) || !done.IsSuccess || call.Mode != SubmitMode.WaitForCommit)
            return;
        if (!node.Machine.Answered.Remove(done.Token, out var answered) || answered != done.AssignedRange)
            throw new ClusterException($"{node}: the machine was not asked for its replies to {done.Token}.");
        var index = done.AssignedRange?.Start ?? throw new ClusterException($"{node}: success of {done.Token} names no entry.");
        foreach (var command in call.Commands)
        {
            if (!node.Log.TryGet(index, out var entry)
                || JournalMachine.Decode(entry.Bytes.Span[(node.Settings.IsMajorityMode ? 1 : 0)..]) != command)
                throw new ClusterException($"{node}: entry {index} is not {command}, whose success names it.");
            index = index.Next;
        }

        if (done.AssignedRange.Value.End > node.Core.Committed.Index && node.Divergences.Count == 0)
            throw new ClusterException($"{node}: {done.Token} is not committed.");
        _acknowledged.AddRange(call.Commands);
    }

    public void Answered(ClusterNode node, QueryCompletion done)
    {
        if (!_open.Remove((ulong)done.Token, out var call) || done.Outcome != QueryOutcome.Answered)
            return;
        var state = JournalMachine.Decode(done.Result.Span).Split(',').ToHashSet();
        string[] missing = [.. _acknowledged.Take(call.Acknowledged).Where(c => !state.Contains(c))];
        if (missing.Length > 0)
            throw new ClusterException($"{node}: a strong answer lacks {string.Join(',', missing)}.");
    }

    public IReadOnlyList<string> Open(RaftCluster cluster) =>
        [.. _open.Where(c => cluster.Nodes.Contains(c.Value.Node)).Select(c => $"{c.Key} of {c.Value.Node.Name}")];

    private sealed record Call(ClusterNode Node, SubmitMode Mode, string[] Commands, int Acknowledged);
}
