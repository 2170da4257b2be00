using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Rust;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Oracle;

// Checks the fetch requests and the buffering of a member during catch-up.
internal sealed partial class RaftOracle
{
    private static void NoteReplay(NodeView view, PeerId from, byte[] message)
    {
        switch (ReplayOf(message))
        {
            case ReplayMessage.AvailabilityResponse available:
                view.Fetches.Offered(from, available.Range);
                break;
            case ReplayMessage.FetchResponse:
                view.Fetches.Answered(from);
                break;
        }
    }

    // A request must be answered immediately, with as many of the requested entries as fit in one response.
    private static void CheckServing(NodeView view, ClusterNode from, byte[] message)
    {
        ReplayMessage[] answers = [.. view.Outbox.Where(o => o.To == from.Peer).Select(o => ReplayOf(o.Message)).OfType<ReplayMessage>()];
        switch (ReplayOf(message))
        {
            case ReplayMessage.AvailabilityRequest:
                Require(answers.OfType<ReplayMessage.AvailabilityResponse>().Any(), "serving", view, $"does not tell {from.Name} what it has");
                break;
            case ReplayMessage.FetchRequest { Range: { IsEmpty: false } asked }:
                if (!view.IsExtended(from))
                {
                    CheckServingPlain(view, from, asked, answers);
                    break;
                }

                var expected = ExpectedRange(view, asked);
                var served = answers.OfType<ReplayMessage.FetchResponse>().FirstOrDefault()?.Range;
                Require(served == expected, "serving", view, $"serves {from.Name} {served?.ToString() ?? "nothing"} of {asked}, not {expected}");
                break;
        }
    }

    // A plain (Rust-compatible) member must get the whole range, whatever its size, or no response. A short or empty response stalls it
    // permanently.
    private static void CheckServingPlain(NodeView view, ClusterNode from, LogRange asked, ReplayMessage[] answers)
    {
        var lastServable = view.Role == RaftRole.Leader ? (ulong)view.RetainedLength : view.Online ? view.Committed.Index.Value : 0;
        var end = Math.Min(asked.End.Value, asked.Start.Value + (ulong)view.Node.Settings.ReplayBatchSize - 1);
        LogRange? expected = asked.Start.IsZero || end > lastServable ? null : LogRange.FromBounds(asked.Start.Value, end);
        var served = answers.OfType<ReplayMessage.FetchResponse>().FirstOrDefault()?.Range;
        Require(served == expected, "PLAIN", view, $"serves {from.Name} {served?.ToString() ?? "nothing"} of {asked}, not {expected}");
    }

    private static LogRange ExpectedRange(NodeView view, LogRange asked)
    {
        var settings = view.Node.Settings;
        var lastServable = view.Role == RaftRole.Leader ? (ulong)view.RetainedLength : view.Online ? view.Committed.Index.Value : 0;
        var start = Math.Max(asked.Start.Value, 1);
        var end = Math.Min(Math.Min(asked.End.Value, lastServable), start + (ulong)settings.ReplayBatchSize - 1);
        var next = start;
        for (long bytes = 0; next <= end; next++)
        {
            bytes += view.Log[(int)next - 1].Bytes.Length;
            if (next > start && bytes > settings.MaxReplayResponseBytes)
                break;
        }

        return next == start ? default : LogRange.FromBounds(start, next - 1);
    }

    private static void CheckFetches(NodeView view, in ClusterInput input, int inputs)
    {
        var core = view.Node.Core;
        foreach ((var to, var message) in view.Outbox)
        {
            if (to is { } peer && ReplayOf(message) is ReplayMessage.FetchRequest)
                view.Fetches.Sent(peer, view.Node.Now);
        }

        if (!core.IsCatchingUp)
        {
            view.Fetches.Clear();
            return;
        }

        if (inputs > 1 || core.Leader != view.Leader || core.Term != view.Term)
            view.Fetches.Restart();
        var now = view.Node.Now;
        if (input.Kind == InputKind.Timer)
            view.Fetches.Expire(now, view.Node.Settings.ReplayFetchTimeout);
        foreach ((var to, var message) in view.Outbox)
        {
            if (to is not { } peer || ReplayOf(message) is not ReplayMessage.FetchRequest request)
                continue;
            if (inputs == 1 && peer != core.Leader)
            {
                Require(view.Fetches.IsOffered(peer, request.Range), "CATCH-UP", view, $"asks {peer} for {request.Range}, which it has not offered");
                Require(!view.Fetches.IsBackingOff(peer, now), "CATCH-UP", view, $"asks {peer}, which has not answered in time");
            }

            var isFirst = inputs == 1 && view.IsPlainTo(peer) && !view.Fetches.HasAnswer;
            Require(!isFirst || request.Range.Count <= RustBatchLimit.InitialLimit + 1, "PLAIN", view, $"asks {peer} for {request.Range}, of any size");
            view.Fetches.Asked(peer, now);
        }

        // A catch-up must not stay idle. It must send a new request soon after an empty response, a timeout or a closed bond.
        var idle = view.Fetches.IdleFor(now, view.Node.Settings.ReplayFetchTimeout);
        Require(input.Kind != InputKind.Timer || idle <= FetchRetryInterval, "CATCH-UP", view, $"has asked nobody for {idle}, and is behind");
        CheckBuffered(view, input, inputs);
    }

    // The leader's new entries are buffered while they are contiguous and within the size limit. Otherwise the buffer restarts.
    private static void CheckBuffered(NodeView view, in ClusterInput input, int inputs)
    {
        if (view.Node.Core.CatchUp is not LogReplayCatchUp replay)
            return;
        if (inputs > 1)
        {
            view.Buffered = null;
            return;
        }

        if (input.Kind != InputKind.Message || (RaftMessageKind)input.Message![0] != RaftMessageKind.AppendEntries
            || !AppendEntries.TryRead(input.Message, view.IsExtended(input.From!), out var entries)
            || entries.Term != view.Node.Core.Term || input.From!.Peer != view.Node.Core.Leader)
            return;
        var max = view.Node.Settings.MaxBufferedBytes;
        long size = entries.Entries.Size;
        var isRunning = view.IsCatchingUp && view.Follows(input.From, entries.Term);
        if (!isRunning || view.Buffered is not null)
        {
            var fits = isRunning && view.Buffered is { } kept && kept.End == entries.Previous.Index.Value && kept.Bytes + size <= max;
            var expected = fits ? view.Buffered!.Value.Bytes + size : size <= max ? size : 0;   // not null if fits is true
            Require(BytesBufferedBy(replay) == expected, "CATCH-UP", view, $"keeps {BytesBufferedBy(replay)} bytes of its leader, not {expected}");
        }

        view.Buffered = (entries.EndIndex.Value, BytesBufferedBy(replay));
    }

    private static long BytesBufferedBy(CatchUp catchUp) => catchUp.MessageBuffer.Messages.Sum(static m => (long)m.Entries.Size);
}
