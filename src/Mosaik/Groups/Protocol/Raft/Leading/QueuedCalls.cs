using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>Calls that a leader has taken in this turn, and appends at its end (docs/protocol/groups.md#calls).</summary>
internal sealed class QueuedCalls(RaftSettings settings, StepContext step, PendingCalls pending)
{
    private readonly List<QueuedCall> _calls = [];
    private readonly List<ReadOnlyMemory<byte>> _commands = [];
    private readonly List<LogEntry> _batch = [];

    public int Count => _calls.Count;

    /// <summary>Takes a call.</summary>
    /// <param name="token">The call, if it is one of this node.</param>
    /// <param name="from">Who forwarded it.</param>
    /// <param name="requestId">What its answer has to name; null = nobody waits for one.</param>
    /// <param name="commands">Its commands. They stay together.</param>
    /// <param name="mode">What its caller waits for.</param>
    public void Add(
        object? token, BondView? from, ulong? requestId, ReadOnlySpan<ReadOnlyMemory<byte>> commands, SubmitMode mode)
    {
        long bytes = 0;
        foreach (var command in commands)
            bytes += command.Length;
        if (settings.IsMajority)
            ConfigEntry.AddCommands(commands, _commands);
        else
            _commands.AddRange(commands);
        _calls.Add(new QueuedCall(token, from, requestId, commands.Length, bytes, mode));
    }

    /// <summary>Appends all, in as few messages as their limits allow.</summary>
    public void Append(RaftLog log, Replicator replicator, Term term)
    {
        var call = 0;
        var command = 0;
        while (call < _calls.Count)
        {
            var previous = log.Last;
            _batch.Clear();
            long bytes = 0;
            var first = call;
            do
            {
                var queued = _calls[call];
                for (var i = 0; i < queued.Count; i++)
                {
                    var entry = new LogEntry(term, _commands[command++]);
                    log.Append(entry);
                    _batch.Add(entry);
                }

                bytes += queued.Bytes;
                call++;
            }
            while (call < _calls.Count && bytes + _calls[call].Bytes <= settings.MaxBatchBytes
                && _batch.Count + _calls[call].Count <= settings.MaxBatchCommands);
            replicator.Send(previous, CollectionsMarshal.AsSpan(_batch));
            Appended(first, call, previous.Index.Value, term);
        }

        _batch.Clear();
        _calls.Clear();
        _commands.Clear();
    }

    /// <summary>The lead is over.</summary>
    public void Fail()
    {
        foreach (var call in _calls)
        {
            if (call.Token is { } token)
                step.Fail(token, OfflineOutcome.Unknown, OfflineReason.LeadershipLost);
        }
    }

    /// <summary>The lead was handed over. The callers on other members conclude from the log that their calls were not appended.</summary>
    public void Redirect()
    {
        foreach (var call in _calls)
        {
            if (call.Token is { } token)
                step.Effects.Commands.Add(new CommandCompletion(token, CommandFailure.Redirected, null));
        }
    }

    private void Appended(int first, int end, ulong previous, Term term)
    {
        for (var i = first; i < end; i++)
        {
            var call = _calls[i];
            var assigned = LogRange.Of(previous + 1, previous + (ulong)call.Count);
            previous = assigned.End.Value;
            if (call.Token is not { } token)
            {
                if (call is { RequestId: { } id, From: { } caller })
                    step.Send(caller, RaftFrames.ForwardCommandAck(id, assigned));
            }
            else if (call.Mode == SubmitMode.Feed)
            {
                step.Effects.Commands.Add(new CommandCompletion(token, null, assigned));
            }
            else
            {
                pending.AddExecute(token, assigned, term);
            }
        }
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct QueuedCall(
        object? Token, BondView? From, ulong? RequestId, int Count, long Bytes, SubmitMode Mode);
}
