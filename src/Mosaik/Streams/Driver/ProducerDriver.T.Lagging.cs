using Mosaik.Diagnostics;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

// Tracks slow consumers for monitoring.
internal sealed partial class ProducerDriver<T>
{
    private readonly LagBook _lags = new();

    /// <inheritdoc/>
    public override IReadOnlyList<ConsumerLag> Lags
    {
        get
        {
            lock (_lock)
                return _lags.Read(_subscriptions.Select(static s => (s.ConsumerId, (long)s.Backlog.Count)), _context.Now);
        }
    }

    /// <summary>Records messages that a slow consumer missed. The caller must hold the lock.</summary>
    private void NoteMissed(PeerId consumer, long missed)
    {
        if (missed > 0 && _lags.Add(consumer, missed, _context.Now))
            _context.Note(new NodeEvent(NodeEventKind.TooSlow, consumer) { Subject = StreamId, SubjectName = StreamId.Name ?? "" });
    }
}
