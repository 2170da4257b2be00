using Mosaik.Groups.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Supplies this node's wall-clock and monotonic time to the group's replicated clock (<see cref="AgreedClock"/>). Used only on the group's
/// event loop.
/// </summary>
internal sealed class GroupTime(GroupsContext node)
{
    private readonly AgreedClock _clock = new();

    /// <summary>The timestamp of the last applied command.</summary>
    public DateTimeOffset Current => DateTimeOffset.FromUnixTimeMilliseconds(_clock.Time);

    /// <inheritdoc cref="AgreedClock.Stamp"/>
    public ReadOnlyMemory<byte>[] Stamp(ReadOnlySpan<ReadOnlyMemory<byte>> commands) =>
        _clock.Stamp(commands, node.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds(), node.Now);

    /// <summary>Whether an entry's timestamp is later than <see cref="Current"/>.</summary>
    public bool IsLater(ReadOnlySpan<byte> entry, out long stamp) => AgreedClock.TryRead(ref entry, out stamp) && stamp > _clock.Time;

    /// <inheritdoc cref="AgreedClock.Advance"/>
    public void Advance(long stamp) => _clock.Advance(stamp, node.Now);

    /// <inheritdoc cref="AgreedClock.Reset"/>
    public void Reset() => _clock.Reset();

    /// <summary>Wraps a state machine so that its snapshots include the time.</summary>
    public ISnapshotable With(ISnapshotable machine) => new Store(_clock, node, machine);

    private sealed class Store(AgreedClock clock, GroupsContext node, ISnapshotable machine) : ISnapshotable
    {
        // The time is the first chunk of the snapshot.
        public IEnumerable<ReadOnlyMemory<byte>> Save() => machine.Save().Prepend(clock.Save());

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => Consume(new(pieces));

        public void Consume(Queue<ReadOnlyMemory<byte>> pieces)
        {
            if (pieces.Count == 0)
                throw new MosaikDecodeException("the snapshot lacks the group's time", 0);
            clock.Load(pieces.Dequeue().Span, node.Now);
            machine.Consume(pieces);
        }
    }
}
