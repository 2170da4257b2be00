using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

// Parses the headers of a command: a timestamp (AgreedClock), a deduplication id (CallEnvelope) and an OutboxHeader, in this order.
internal partial class StateMachineAdapter<TCommand, TQuery, TResult>
{
    /// <summary>The jobs that the state machine has enqueued, or null if it declares no work queues. Set before <see cref="Attach"/>.</summary>
    public IGroupOutbox? Outbox { get; set; }

    /// <summary>Removes the headers from a command. Returns false if they are malformed, or if the command is not the application's.</summary>
    public bool TryStripHeaders(ref ReadOnlySpan<byte> entry, out UniqueId? id)
    {
        if (!TryStripCallHeaders(ref entry, out id))
            return false;
        if (Outbox is null)
            return true;
        var header = new OutboxHeader(entry);
        entry = header.Payload;
        return !header.IsAcknowledgement;
    }

    public OutboxHeader ReadOutboxHeader(ReadOnlySpan<byte> entry) => Outbox is not null && TryStripCallHeaders(ref entry, out _) ? new(entry) : default;

    private bool TryStripCallHeaders(ref ReadOnlySpan<byte> entry, out UniqueId? id)
    {
        id = null;
        return (Time is null || AgreedClock.TryRead(ref entry, out _)) && (Deduplication is null || CallEnvelope.TryRead(ref entry, out id));
    }

    private bool IsReadBarrier(ReadOnlySpan<byte> query) => Outbox is not null && query.SequenceEqual(OutboxHeader.Marker);

    private long? AddOutboxBytes(long? stateBytes) => Outbox is { Bytes: > 0 and var bytes } ? bytes + stateBytes.GetValueOrDefault() : stateBytes;
}
