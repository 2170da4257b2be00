using System.Runtime.InteropServices;

namespace Mosaik.Collections.Protocol.Caching;

/// <summary>
/// The keys that this node has written last, and how far they are sent. It has no values: they are taken from the table when they are sent.
/// To repeat writes is to go back in it.
/// </summary>
/// <param name="maxWrites">How many it keeps, sent or not.</param>
internal sealed class WriteLog(int maxWrites)
{
    private const int MaxKeyBytes = 4 * 1024 * 1024;

    private Item[] _ring = new Item[16];
    private int _keyBytes;

    /// <summary>The writes that are no longer kept.</summary>
    public WriteMark Lost { get; private set; }

    /// <summary>All writes.</summary>
    public WriteMark Written { get; private set; }

    /// <summary>Those before the next one to send.</summary>
    public WriteMark Sent { get; private set; }

    /// <summary>The last write that was ever sent.</summary>
    public long Furthest { get; private set; }

    public bool HasUnsent => Sent.Number < Written.Number;

    /// <summary>Adds the next write.</summary>
    /// <param name="key">Its key.</param>
    /// <param name="version">Its version.</param>
    /// <param name="clock">The time, which is not before any version's stamp.</param>
    public void Append(byte[] key, CacheVersion version, long clock)
    {
        for (_keyBytes += key.Length; Written.Number - Lost.Number >= maxWrites || _keyBytes > MaxKeyBytes;)
        {
            Lost = MarkOf(Lost.Number + 1);
            _keyBytes -= At(Lost.Number).Key.Length;
            At(Lost.Number) = default;
        }

        if (Sent.Number < Lost.Number)
            Sent = Lost;
        if (Written.Number - Lost.Number == _ring.Length)
            Grow();
        Written = new WriteMark(version.Number, clock);
        At(version.Number) = new Item(key, version.Stamp, clock);
    }

    /// <summary>The next write to send; there is one.</summary>
    public (byte[] Key, long Stamp, long Number) Take()
    {
        Sent = MarkOf(Sent.Number + 1);
        Furthest = Math.Max(Furthest, Sent.Number);
        var item = At(Sent.Number);
        return (item.Key, item.Stamp, Sent.Number);
    }

    /// <summary>What follows so many writes is sent again, as far as it is kept.</summary>
    public void Rewind(long number)
    {
        if (number < Sent.Number)
            Sent = number <= Lost.Number ? Lost : MarkOf(number);
    }

    private WriteMark MarkOf(long number) => new(number, At(number).Clock);

    private ref Item At(long number) => ref _ring[number & (_ring.Length - 1)];

    private void Grow()
    {
        var larger = new Item[_ring.Length * 2];
        for (var number = Lost.Number + 1; number <= Written.Number; number++)
            larger[number & (larger.Length - 1)] = At(number);
        _ring = larger;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Item(byte[] Key, long Stamp, long Clock);
}
