using System.Runtime.InteropServices;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// A ring buffer with the keys of this node's most recent writes, and a send position. The log stores no values; they are read from the
/// <see cref="CacheTable"/> when a write is sent. Rewinding the send position resends writes.
/// </summary>
/// <remarks>
/// <para>Writes are numbered consecutively. A watermark is such a sequence number, together with the time at which that write was appended.
/// The three watermarks are ordered Discarded ≤ Sent ≤ Written, and the ring holds the writes after Discarded.</para>
/// <para>The log has two limits. Above <c>maxWrites</c>, the oldest writes are discarded. Above <see cref="MaxLongKeyBytes"/>, the oldest
/// long keys (longer than <c>MaxShortKeyBytes</c>) are replaced by digests, with which a receiver can still invalidate the right entries.</para>
/// <para>A write is <i>awaited</i> while its caller waits for the other nodes' acknowledgements. It does not count toward either limit.</para>
/// </remarks>
internal sealed class WriteLog(int maxWrites)
{
    private const int MaxLongKeyBytes = 4 * 1024 * 1024, MinCapacity = 16;

    private LoggedWrite[] _ring = new LoggedWrite[MinCapacity];
    private long _longKeyBytes, _awaitedLongKeyBytes, _awaitedWriteCount;
    private long _keysShortenedUpToSequence, _notAwaitedUpToSequence;

    /// <summary>The position up to which writes have been discarded and can no longer be resent.</summary>
    public WriteWatermark DiscardedWatermark { get; private set; }

    public WriteWatermark WrittenWatermark { get; private set; }

    /// <summary>The position up to which writes have been sent. <see cref="Rewind"/> moves it back.</summary>
    public WriteWatermark SentWatermark { get; private set; }

    /// <summary>The last write that was ever sent. <see cref="Rewind"/> does not change it.</summary>
    public long HighestSentSequence { get; private set; }

    public bool HasUnsent => SentWatermark.Sequence < WrittenWatermark.Sequence;

    /// <summary>Whether the next write to send holds a key, a digest or a prefix. <see cref="HasUnsent"/> must be true.</summary>
    public KeyMatch NextKeyMatch => GetSlot(SentWatermark.Sequence + 1).Match;

    /// <summary>Adds a write to a key or a key prefix. No write's version is later than <paramref name="nowTimestamp"/>.</summary>
    public void Append(byte[] key, CacheVersion version, long nowTimestamp, KeyMatch match = KeyMatch.Exact, bool isAwaited = false)
    {
        if (WrittenWatermark.Sequence - DiscardedWatermark.Sequence == _ring.Length)
            Resize(_ring.Length * 2);
        WrittenWatermark = new WriteWatermark(version.Sequence, nowTimestamp);
        GetSlot(version.Sequence) = new LoggedWrite(key, version.Timestamp, nowTimestamp, match, isAwaited);
        UpdateTotals(GetSlot(version.Sequence), sign: 1);
        Trim();
    }

    /// <summary>Records that callers no longer await the writes up to <paramref name="sequence"/>.</summary>
    public void StopAwaitingUpTo(long sequence)
    {
        if (sequence <= _notAwaitedUpToSequence)
            return;
        for (var next = Math.Max(_notAwaitedUpToSequence, DiscardedWatermark.Sequence) + 1; next <= sequence; next++)
            Replace(next, GetSlot(next) with { IsAwaited = false });
        _notAwaitedUpToSequence = sequence;
    }

    /// <summary>Returns the next write to send, and advances the send position. <see cref="HasUnsent"/> must be true.</summary>
    public (byte[] Key, long VersionTimestamp, long Sequence) TakeNextToSend()
    {
        SentWatermark = GetWatermark(SentWatermark.Sequence + 1);
        HighestSentSequence = Math.Max(HighestSentSequence, SentWatermark.Sequence);
        var item = GetSlot(SentWatermark.Sequence);
        return (item.Key, item.VersionTimestamp, SentWatermark.Sequence);
    }

    /// <summary>Moves the send position back, so that all retained writes after <paramref name="sequence"/> are resent.</summary>
    public void Rewind(long sequence)
    {
        if (sequence < SentWatermark.Sequence)
            SentWatermark = sequence <= DiscardedWatermark.Sequence ? DiscardedWatermark : GetWatermark(sequence);
    }

    /// <summary>Enforces both limits. The log can also exceed them without a new write, when writes are no longer awaited.</summary>
    public void Trim()
    {
        while (WrittenWatermark.Sequence - DiscardedWatermark.Sequence > maxWrites + _awaitedWriteCount)
        {
            DiscardedWatermark = GetWatermark(DiscardedWatermark.Sequence + 1);
            UpdateTotals(GetSlot(DiscardedWatermark.Sequence), sign: -1);
            GetSlot(DiscardedWatermark.Sequence) = default;
        }

        if (SentWatermark.Sequence < DiscardedWatermark.Sequence)
            SentWatermark = DiscardedWatermark;
        _keysShortenedUpToSequence = Math.Max(_keysShortenedUpToSequence, DiscardedWatermark.Sequence);
        while (_longKeyBytes > MaxLongKeyBytes + _awaitedLongKeyBytes)
        {
            var item = GetSlot(++_keysShortenedUpToSequence);
            if (item.Key.Length <= CacheInvalidation.MaxShortKeyBytes)
                continue;

            // A prefix cannot be hashed, so truncate it. The shorter prefix may remove additional entries, which only causes cache misses.
            Replace(_keysShortenedUpToSequence, item.Match == KeyMatch.Prefix
                ? item with { Key = item.Key[..CacheInvalidation.MaxShortKeyBytes] }
                : item with { Key = CacheInvalidation.ComputeDigest(item.Key), Match = KeyMatch.Digest });
        }

        if (_ring.Length > MinCapacity && WrittenWatermark.Sequence - DiscardedWatermark.Sequence < _ring.Length / 4)
            Resize(_ring.Length / 2);
    }

    private void Replace(long sequence, LoggedWrite item)
    {
        UpdateTotals(GetSlot(sequence), sign: -1);
        GetSlot(sequence) = item;
        UpdateTotals(item, sign: 1);
    }

    private void UpdateTotals(LoggedWrite item, int sign)
    {
        var bytes = item.Key.Length > CacheInvalidation.MaxShortKeyBytes ? sign * item.Key.Length : 0;
        _longKeyBytes += bytes;
        if (!item.IsAwaited)
            return;
        _awaitedWriteCount += sign;
        _awaitedLongKeyBytes += bytes;
    }

    private WriteWatermark GetWatermark(long sequence) => new(sequence, GetSlot(sequence).AppendedAt);

    private ref LoggedWrite GetSlot(long sequence) => ref _ring[sequence & (_ring.Length - 1)];

    private void Resize(int capacity)
    {
        var ring = new LoggedWrite[capacity];
        for (var sequence = DiscardedWatermark.Sequence + 1; sequence <= WrittenWatermark.Sequence; sequence++)
            ring[sequence & (capacity - 1)] = GetSlot(sequence);
        _ring = ring;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct LoggedWrite(byte[] Key, long VersionTimestamp, long AppendedAt, KeyMatch Match, bool IsAwaited);
}
