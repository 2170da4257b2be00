using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>Reports the messages that were missed between two connections. The consumer keeps the positions, because a long outage ends a subscription.</content>
internal sealed partial class ConsumerDriver<T>
{
    private readonly Lock _gapsLock = new();
    private readonly MissedMessagesCore _gaps = new();

    /// <summary>Called when a connection has ended although the consumer wants the producer's later messages.</summary>
    public void OnInterrupted(PeerId producer, StreamPosition position)
    {
        // A member gets its messages again, and a consumer with MaxProducers receives from another producer instead.
        if (Options is not { Member: null, MaxProducers: null } || _rejectedProducers.ContainsKey(producer))
            return;
        lock (_gapsLock)
            _gaps.OnInterrupted(producer, position);
    }

    /// <summary>Reports a gap before a new connection's first message. A producer that filters counts more messages than the consumer wants.</summary>
    public void ReportGap(PeerId producer, StreamPosition start)
    {
        long count;
        lock (_gapsLock)
            count = _gaps.OnConnected(producer, start);
        if (count == 0)
            return;
        var isExact = Matcher is null;
        var amount = isExact ? $"{count}" : $"up to {count}";
        if (isExact)
            Context.Metrics.RecordMissed(Labels, count);
        StreamsLog.MessagesMissed(Context.Logger, Name, amount, producer);
        ReportLoss(new DatumLoss(producer, DatumLossCause.Disconnected, $"This consumer has missed {amount} messages while it was disconnected from the producer.")
        {
            MissedCount = isExact ? count : null,
        });
    }

    private void ForgetGap(PeerId producer)
    {
        lock (_gapsLock)
            _gaps.Forget(producer);
    }
}
