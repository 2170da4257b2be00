using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Migrating;

/// <summary>
/// Rebuilds the state of a migration's old group in a separate state machine, and converts it. The conversion function therefore cannot
/// change or block the replica, which still serves the old release.
/// </summary>
/// <param name="group">The old group.</param>
/// <param name="createMachine">Creates the old state machine in its initial state.</param>
/// <param name="convert">The result of <see cref="StateConverter.Create"/>.</param>
internal sealed class MigrationSource<TCommand, TQuery, TResult>(
    Group<TCommand, TQuery, TResult> group, Func<IStateMachine<TCommand, TQuery, TResult>> createMachine,
    Func<object, IEnumerable<ReadOnlyMemory<byte>>> convert) : IMigrationSource
{
    public GroupDriver Driver => group.Driver;

    public GroupReadiness Readiness => group.Readiness;

    public ValueTask DisposeAsync() => group.DisposeAsync();

    public Func<List<ReadOnlyMemory<byte>>> Capture(GroupOptions target)
    {
        var components = Driver.Components;
        List<ReadOnlyMemory<byte>> jobs = [.. Driver.Context.Outbox?.Save() ?? []];
        if (components.Sync?.SnapshotStore is { } store)
        {
            var chunks = ReadSnapshot(store, skippedCount: jobs.Count); // the snapshot starts with the jobs
            return () => [.. jobs, .. Convert(Load(chunks), target)];
        }

        var entries = Driver.Committed.Index.IsZero ? [] : components.Log.GetRange(LogRange.FromBounds(1, Driver.Committed.Index.Value));
        return () => [.. jobs, .. Convert(Replay((StateMachineAdapter<TCommand, TQuery, TResult>)components.Machine, entries), target)];
    }

    private static Queue<ReadOnlyMemory<byte>> ReadSnapshot(ISnapshotStore store, int skippedCount)
    {
        Queue<ReadOnlyMemory<byte>> chunks = [];
        using var reader = store.Save();
        SnapshotReadResult result;
        while ((result = reader.ReadNext(out var chunk)) == SnapshotReadResult.Chunk)
        {
            if (skippedCount-- <= 0)
                chunks.Enqueue(chunk.ToArray()); // the state machine may reuse the memory for the next chunk
        }

        return result == SnapshotReadResult.End ? chunks : throw new InvalidDataException("The old state machine cannot save a snapshot. See log event 4045.");
    }

    // The time and the call ids carry over, so that the time does not decrease and a retry of an old call is not executed again.
    private List<ReadOnlyMemory<byte>> Convert(Copy copy, GroupOptions target)
    {
        List<ReadOnlyMemory<byte>> chunks = [];
        if (target.AgreesOnTime)
            chunks.Add(copy.Clock.Save());
        if (target.RepeatableCalls)
            chunks.Add(copy.Calls.Save());
        chunks.AddRange(convert(copy.Machine));
        return chunks;
    }

    private Copy CreateCopy() => new(createMachine(), new AgreedClock(), new AppliedCalls(group.Options.DeduplicationCapacity));

    private Copy Load(Queue<ReadOnlyMemory<byte>> chunks)
    {
        var copy = CreateCopy();
        if (group.Options.AgreesOnTime)
            copy.Clock.Load(chunks.Dequeue().Span, now: default);
        if (group.Options.RepeatableCalls)
            copy.Calls.Load(chunks.Dequeue().Span);
        ((ISnapshotable)copy.Machine).Consume(chunks);
        return copy;
    }

    private Copy Replay(StateMachineAdapter<TCommand, TQuery, TResult> adapter, IReadOnlyList<LogEntry> entries)
    {
        var copy = CreateCopy();
        var previous = LogCursor.Zero;
        foreach (var entry in entries)
        {
            var position = new LogCursor(entry.Term, previous.Index.Next);
            if (entry.Bytes.Span is [(byte)EntryKind.Command, .. var bytes] && !adapter.ReadOutboxHeader(bytes).IsAcknowledgement)
                Apply(bytes, new ApplyContext(group.Id, Driver.Context.NetworkId, previous, entry.Term, position));
            previous = position;
        }

        return copy;

        void Apply(ReadOnlySpan<byte> bytes, ApplyContext context)
        {
            if (!adapter.TryDecode(bytes, out var id, out var command))
                throw new MosaikDecodeException($"committed command {context.LogPosition.Index} cannot be decoded again", 0);
            if (group.Options.AgreesOnTime && AgreedClock.TryRead(ref bytes, out var timestamp))
            {
                if (timestamp > copy.Clock.Time)
                    copy.Clock.Advance(timestamp, now: default);
                context = context with { Time = DateTimeOffset.FromUnixTimeMilliseconds(copy.Clock.Time) };
            }

            if (id is not { } callId || copy.Calls.TryAdd(callId))
                copy.Machine.ApplyBatch([command], context);
        }
    }

    private sealed record Copy(IStateMachine<TCommand, TQuery, TResult> Machine, AgreedClock Clock, AppliedCalls Calls);
}
