namespace Mosaik.Streams.Driver;

/// <content>Marks the code that reads, and tells the producers what its blocked writes wait for (docs/protocol/streams.md#write-cycles).</content>
internal sealed partial class ConsumerDriver<T>
{
    private const int MarkInterval = 64; // messages

    /// <summary>Null for a broadcast, whose senders never wait for long.</summary>
    public WaitingReader? Reader { get; }

    /// <summary>Marks the calling code as this consumer's reading loop or handler.</summary>
    public void MarkCaller()
    {
        if (Reader is not null)
            ReadingScope.Join(Reader);
    }

    /// <summary>Like <see cref="MarkCaller"/>, for a call that is made for each message. A loop keeps its mark, so most calls need not look.</summary>
    public void MarkCallerOccasionally()
    {
        if (_messageCount % MarkInterval == 0)
            MarkCaller();
    }

    /// <summary>Sends a wait report if one is due. Returns when to run again.</summary>
    private TimeSpan? ReportWaits()
    {
        var (frames, dueAt) = Reader?.TakeReport() ?? default;
        if (frames is not null)
            foreach (var subscription in _candidates.Values)
                subscription?.ReportWaits(frames);
        return dueAt;
    }
}
