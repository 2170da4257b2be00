using System.Runtime.InteropServices;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// A ring buffer with the keys of this node's most recent writes, and a send position. The log stores no values; they are read from the
/// <see cref="CacheTable"/> when a write is sent. Rewinding the send position resends writes.
/// </summary>
/// <remarks>
/// Writes are discarded only when their count exceeds the limit. When long keys use more than <see cref="MaxLongKeyBytes"/> in total, the
/// oldest are replaced by digests, which are enough for a receiver to invalidate the right entries. A write that a caller is awaiting is
/// exempt from both limits until it is acknowledged.
/// </remarks>
/// <param name="maxWrites">The maximum number of writes to keep.</param>
internal sealed class WriteLog(int maxWrites)
{
    private const int MaxLongKeyBytes = 4 * 1024 * 1024, MinCapacity = 16;

    private Item[] _ring = new Item[MinCapacity];
    private long _longKeyBytes, _awaitedKeyBytes, _awaitedWrites;
    private long _compacted, _released;

    /// <summary>The position up to which writes have been discarded and can no longer be resent.</summary>
    public WriteWatermark Lost { get; private set; }

    public WriteWatermark Written { get; private set; }

    /// <summary>The position up to which writes have been sent. <see cref="Rewind"/> moves it back.</summary>
    public WriteWatermark Sent { get; private set; }

    public long HighestSent { get; private set; }

    public bool HasUnsent => Sent.Number < Written.Number;

    /// <summary>Whether the next write to send holds a key, a digest or a prefix. <see cref="HasUnsent"/> must be true.</summary>
    public KeyMatch NextMatch => At(Sent.Number + 1).Match;

    /// <summary>Adds the next write.</summary>
    /// <param name="key">The key or key prefix that was written.</param>
    /// <param name="version">The version of the write.</param>
    /// <param name="clock">
    /// The current time on the <see cref="CacheClock"/>, which is an upper bound on the timestamps of all writes so far.
    /// </param>
    /// <param name="match">Whether <paramref name="key"/> is a key or a prefix.</param>
    /// <param name="isAwaited">Whether a caller waits until the write is acknowledged.</param>
    public void Append(byte[] key, CacheVersion version, long clock, KeyMatch match = KeyMatch.Exact, bool isAwaited = false)
    {
        if (Written.Number - Lost.Number == _ring.Length)
            Resize(_ring.Length * 2);
        Written = new WriteWatermark(version.Number, clock);
        At(version.Number) = new Item(key, version.Timestamp, clock, match, isAwaited);
        UpdateTotals(At(version.Number), 1);
        Trim();
    }

    /// <summary>Records that callers no longer await the writes up to <paramref name="number"/>.</summary>
    public void Release(long number)
    {
        if (number <= _released)
            return;
        for (var next = Math.Max(_released, Lost.Number) + 1; next <= number; next++)
            Replace(next, At(next) with { IsAwaited = false });
        _released = number;
    }

    /// <summary>Returns the next write to send, and advances the send position. <see cref="HasUnsent"/> must be true.</summary>
    public (byte[] Key, long Stamp, long Number) Take()
    {
        Sent = WatermarkOf(Sent.Number + 1);
        HighestSent = Math.Max(HighestSent, Sent.Number);
        var item = At(Sent.Number);
        return (item.Key, item.Timestamp, Sent.Number);
    }

    /// <summary>Moves the send position back, so that all retained writes after <paramref name="number"/> are resent.</summary>
    public void Rewind(long number)
    {
        if (number < Sent.Number)
            Sent = number <= Lost.Number ? Lost : WatermarkOf(number);
    }

    /// <summary>
    /// Enforces the limits on the write count and the key bytes. The log can also exceed them after <see cref="Release"/>, because released
    /// writes are no longer exempt.
    /// </summary>
    public void Trim()
    {
        while (Written.Number - Lost.Number > maxWrites + _awaitedWrites)
        {
            Lost = WatermarkOf(Lost.Number + 1);
            UpdateTotals(At(Lost.Number), -1);
            At(Lost.Number) = default;
        }

        if (Sent.Number < Lost.Number)
            Sent = Lost;
        for (_compacted = Math.Max(_compacted, Lost.Number); _longKeyBytes > MaxLongKeyBytes + _awaitedKeyBytes;)
        {
            var item = At(++_compacted);
            if (item.Key.Length <= CacheInvalidation.MaxShortKeyBytes)
                continue;

            // A prefix cannot be hashed, so truncate it. The shorter prefix may remove additional entries, which only causes cache misses.
            Replace(_compacted, item.Match == KeyMatch.Prefix
                ? item with { Key = item.Key[..CacheInvalidation.MaxShortKeyBytes] }
                : item with { Key = CacheInvalidation.DigestOf(item.Key), Match = KeyMatch.Digest });
        }

        if (_ring.Length > MinCapacity && Written.Number - Lost.Number < _ring.Length / 4)
            Resize(_ring.Length / 2);
    }

    private void Replace(long number, Item item)
    {
        UpdateTotals(At(number), -1);
        UpdateTotals(At(number) = item, 1);
    }

    private void UpdateTotals(Item item, int sign)
    {
        var bytes = item.Key.Length > CacheInvalidation.MaxShortKeyBytes ? sign * item.Key.Length : 0;
        _longKeyBytes += bytes;
        if (item.IsAwaited)
            (_awaitedWrites, _awaitedKeyBytes) = (_awaitedWrites + sign, _awaitedKeyBytes + bytes);
    }

    private WriteWatermark WatermarkOf(long number) => new(number, At(number).Clock);

    private ref Item At(long number) => ref _ring[number & (_ring.Length - 1)];

    private void Resize(int capacity)
    {
        var ring = new Item[capacity];
        for (var number = Lost.Number + 1; number <= Written.Number; number++)
            ring[number & (capacity - 1)] = At(number);
        _ring = ring;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Item(byte[] Key, long Timestamp, long Clock, KeyMatch Match, bool IsAwaited);
}
