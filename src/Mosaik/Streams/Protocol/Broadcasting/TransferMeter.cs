namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>Detects bulk traffic to or from one peer, behind which the peer's responses may be queued (docs/protocol/streams.md#failure-detection).</summary>
internal sealed class TransferMeter
{
    private const int BulkThresholdBytes = 16 * 1024;

    private static readonly TimeSpan BulkWindow = TimeSpan.FromSeconds(2);

    private TimeSpan? _sampledAt;
    private TimeSpan _windowEndsAt, _bulkUntil;
    private long _windowBytes;

    /// <summary>Records the bytes that the peer has sent or acknowledged since the previous sample. Returns whether a transfer is in progress.</summary>
    public bool OnSample(long bytes, TimeSpan now)
    {
        if (now >= _windowEndsAt)
            (_windowBytes, _windowEndsAt) = (0, now + BulkWindow);

        // The bytes of the first sample, or of a sample that spans more than one window, say nothing about the current rate.
        if (now - _sampledAt <= BulkWindow && bytes > 0)
        {
            _windowBytes += bytes;
            if (_windowBytes >= BulkThresholdBytes)
                _bulkUntil = now + BulkWindow;
        }

        _sampledAt = now;
        return now < _bulkUntil;
    }
}
