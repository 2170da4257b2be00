using System.Runtime.InteropServices;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// The keys of this node's latest writes, and the position up to which they are sent. Values are read from the table when a write is sent.
/// Rewinding the log resends writes.
/// </summary>
/// <remarks>
/// The number of writes is the only limit. Long keys beyond <see cref="MaxLongKeyBytes"/> are replaced by digests, which still invalidate
/// exactly their entries. A write whose caller waits for it counts against neither bound until it is acknowledged.
/// </remarks>
/// <param name="maxWrites">The number of writes that it keeps.</param>
internal sealed class WriteLog(int maxWrites)
{
    private const int MaxLongKeyBytes = 4 * 1024 * 1024, MinCapacity = 16;

    private Item[] _ring = new Item[MinCapacity];
    private long _longKeyBytes, _awaitedKeyBytes, _awaitedWrites;
    private long _compacted, _released;

    /// <summary>The writes that are no longer kept.</summary>
    public WriteMark Lost { get; private set; }

    /// <summary>All writes.</summary>
    public WriteMark Written { get; private set; }

    /// <summary>The writes before the next one to send.</summary>
    public WriteMark Sent { get; private set; }

    /// <summary>The last write that was ever sent.</summary>
    public long HighestSent { get; private set; }

    public bool HasUnsent => Sent.Number < Written.Number;

    /// <summary>What the next write to send refers to. <see cref="HasUnsent"/> must be true.</summary>
    public KeyMatch NextMatch => At(Sent.Number + 1).Match;

    /// <summary>Adds the next write.</summary>
    /// <param name="key">Its key or prefix.</param>
    /// <param name="version">Its version.</param>
    /// <param name="clock">The time, which is not before any version's stamp.</param>
    /// <param name="match">Whether <paramref name="key"/> is a key or a prefix.</param>
    /// <param name="isAwaited">Whether a caller waits until the write is acknowledged.</param>
    public void Append(byte[] key, CacheVersion version, long clock, KeyMatch match = KeyMatch.Exact, bool isAwaited = false)
    {
        if (Written.Number - Lost.Number == _ring.Length)
            Resize(_ring.Length * 2);
        Written = new WriteMark(version.Number, clock);
        At(version.Number) = new Item(key, version.Stamp, clock, match, isAwaited);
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

    /// <summary>Takes the next write to send. <see cref="HasUnsent"/> must be true.</summary>
    public (byte[] Key, long Stamp, long Number) Take()
    {
        Sent = MarkOf(Sent.Number + 1);
        HighestSent = Math.Max(HighestSent, Sent.Number);
        var item = At(Sent.Number);
        return (item.Key, item.Stamp, Sent.Number);
    }

    /// <summary>Resends the writes after <paramref name="number"/> that are still kept.</summary>
    public void Rewind(long number)
    {
        if (number < Sent.Number)
            Sent = number <= Lost.Number ? Lost : MarkOf(number);
    }

    /// <summary>Enforces the bounds, which shrink when awaited writes are released.</summary>
    public void Trim()
    {
        while (Written.Number - Lost.Number > maxWrites + _awaitedWrites)
        {
            Lost = MarkOf(Lost.Number + 1);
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

            // A shorter prefix removes more entries, which costs only misses.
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

    private WriteMark MarkOf(long number) => new(number, At(number).Clock);

    private ref Item At(long number) => ref _ring[number & (_ring.Length - 1)];

    private void Resize(int capacity)
    {
        var ring = new Item[capacity];
        for (var number = Lost.Number + 1; number <= Written.Number; number++)
            ring[number & (capacity - 1)] = At(number);
        _ring = ring;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Item(byte[] Key, long Stamp, long Clock, KeyMatch Match, bool IsAwaited);
}
