using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Collects the calls that a leader accepts during one event loop iteration, and appends them together at the end of the iteration
/// (docs/protocol/groups.md#calls). A call is a request to append one or more commands.
/// </summary>
/// <param name="settings">The group's settings.</param>
/// <param name="step">Collects the messages to send and the results for local callers.</param>
/// <param name="pendingCalls">Takes over the appended calls that wait for their commit.</param>
/// <param name="feed">Sends the entries of a forwarded call to a caller that the broadcast skips.</param>
internal sealed class QueuedCalls(RaftSettings settings, StepContext step, PendingCalls pendingCalls, CommitFeed feed)
{
    private readonly List<QueuedCall> _calls = [];
    private readonly List<ReadOnlyMemory<byte>> _commands = []; // the commands of all calls, in the order of _calls
    private readonly List<LogEntry> _batch = [];

    public int Count => _calls.Count;

    public long AppendedBytes { get; private set; }

    /// <summary>Queues a call.</summary>
    /// <param name="token">Identifies a call from the local application; null for forwarded and internal calls.</param>
    /// <param name="sender">The connection on which the call was forwarded, if any.</param>
    /// <param name="requestId">The id for the acknowledgement; null if none is wanted.</param>
    /// <param name="commands">The commands, which stay together in the log.</param>
    /// <param name="mode">What the caller waits for.</param>
    public void Add(
        object? token, BondView? sender, ulong? requestId, ReadOnlySpan<ReadOnlyMemory<byte>> commands, SubmitMode mode)
    {
        long bytes = 0;
        foreach (var command in commands)
            bytes += command.Length;
        if (settings.IsMajorityMode) // in this safety mode, a kind byte distinguishes commands from membership changes
            ConfigEntry.AddCommands(commands, _commands);
        else
            _commands.AddRange(commands);
        _calls.Add(new QueuedCall(token, sender, requestId, commands.Length, bytes, mode));
    }

    /// <summary>Appends all queued calls, and replicates them in as few messages as the batch limits allow.</summary>
    public void Append(RaftLog log, Replicator replicator, Term term)
    {
        var callIndex = 0;
        var commandIndex = 0;
        while (callIndex < _calls.Count)
        {
            var previous = log.Last;
            _batch.Clear();
            long bytes = 0;
            var firstCallIndex = callIndex;
            do
            {
                var queuedCall = _calls[callIndex];
                for (var i = 0; i < queuedCall.Count; i++)
                {
                    var entry = new LogEntry(term, _commands[commandIndex++]);
                    log.Append(entry);
                    _batch.Add(entry);
                }

                bytes += queuedCall.Bytes;
                callIndex++;
            }
            while (callIndex < _calls.Count && bytes + _calls[callIndex].Bytes <= settings.MaxBatchBytes
                && _batch.Count + _calls[callIndex].Count <= settings.MaxBatchCommands);
            AppendedBytes += bytes;
            replicator.Send(previous, CollectionsMarshal.AsSpan(_batch));
            OnAppended(firstCallIndex, callIndex, previous.Index.Value, term);
        }

        _batch.Clear();
        _calls.Clear();
        _commands.Clear();
    }

    /// <summary>
    /// Drops all application calls. Local calls fail, and forwarded calls time out on their sender. Internal snapshot requests are kept,
    /// because new voters need them to catch up.
    /// </summary>
    public void RejectWrites(OfflineReason reason = OfflineReason.NoLeader)
    {
        var firstCommandIndex = _commands.Count;
        for (var i = _calls.Count - 1; i >= 0; i--)
        {
            var call = _calls[i];
            firstCommandIndex -= call.Count;
            if (call is { Token: null, Sender: null })
                continue; // an internal call
            if (call.Token is { } token)
                step.FailCall(token, OfflineOutcome.NotSubmitted, reason);
            _commands.RemoveRange(firstCommandIndex, call.Count);
            _calls.RemoveAt(i);
        }
    }

    /// <summary>Fails the local calls, because this node has lost leadership.</summary>
    public void FailAll()
    {
        foreach (var call in _calls)
        {
            if (call.Token is { } token)
                step.FailCall(token, OfflineOutcome.Unknown, OfflineReason.LeadershipLost);
        }
    }

    /// <summary>
    /// Redirects the local calls to the new leader after a leadership transfer. Forwarded calls get no response, because their senders can
    /// tell from the log that the calls were not appended.
    /// </summary>
    public void RedirectAll()
    {
        foreach (var call in _calls)
        {
            if (call.Token is { } token)
                step.Effects.CommandCompletions.Add(new CommandCompletion(token, CommandFailure.Redirected, AssignedRange: null));
        }
    }

    /// <summary>Reports the log indices of each call in a batch. <paramref name="previous"/> is the log index before the batch.</summary>
    private void OnAppended(int firstCallIndex, int endCallIndex, ulong previous, Term term)
    {
        for (var i = firstCallIndex; i < endCallIndex; i++)
        {
            var call = _calls[i];
            var assignedRange = LogRange.FromBounds(previous + 1, previous + (ulong)call.Count);
            previous = assignedRange.End.Value;
            if (call.Token is not { } token)
            {
                if (call.Sender is not null)
                    feed.OnCallAppended(call.Sender);
                if (call is { RequestId: { } id, Sender: { } caller })
                    step.Send(caller, RaftFrames.EncodeForwardCommandAck(id, assignedRange));
            }
            else if (call.Mode == SubmitMode.WaitForAppend)
            {
                step.Effects.CommandCompletions.Add(new CommandCompletion(token, Failure: null, assignedRange));
            }
            else
            {
                pendingCalls.AddAppended(token, assignedRange, term);
            }
        }
    }

    // Count and Bytes are the number and total size of the call's commands.
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct QueuedCall(
        object? Token, BondView? Sender, ulong? RequestId, int Count, long Bytes, SubmitMode Mode);
}
