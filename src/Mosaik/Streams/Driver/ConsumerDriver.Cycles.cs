namespace Mosaik.Streams.Driver;

/// <content>Marks the code that reads, and tells the producers what its blocked writes wait for (docs/protocol/streams.md#write-cycles).</content>
internal sealed partial class ConsumerDriver<T>
{
    private readonly WaitingReader? _reader; // null for a broadcast, whose senders never wait for long
    private ReadingScope? _scope; // of the latest read

    /// <summary>Marks the calling code as the author of the latest read. Code that has read earlier loses its mark.</summary>
    /// <param name="isLoop">Whether the caller enumerates. After a single read, other code may read next, so a first blocked write proves no cycle.</param>
    public void MarkCaller(bool isLoop = false)
    {
        if (!Context.HasProducers || _reader is null)
            return;
        var scope = new ReadingScope(_reader, mayFail: isLoop || _reader.HasEverBeenBlocked);
        Interlocked.Exchange(ref _scope, scope)?.End();
        scope.Enter();
    }

    /// <summary>Marks the calling code as a run of the member's handler. The caller must end the scope.</summary>
    public ReadingScope? MarkHandler() => Context.HasProducers && _reader is not null ? new ReadingScope(_reader, mayFail: true).Enter() : null;

    public void EndScope() => _scope?.End();

    /// <summary>Sends a wait report if one is due. Returns when to run again.</summary>
    private TimeSpan? ReportWaits()
    {
        var (frames, dueAt) = _reader?.TakeReport() ?? default;
        if (frames is not null)
            foreach (var subscription in _candidates.Values)
                subscription?.ReportWaits(frames);
        return dueAt;
    }
}
