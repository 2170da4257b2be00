namespace Mosaik.Quic.Peer;

/// <summary>Drops and reorders the datagrams of one direction. For a given seed, the n-th datagram is treated the same in every run.</summary>
internal sealed class ImpairedLane(ulong seed, double loss, double reorder, TimeProvider clock, Action<HeldDatagram> pass)
{
    private const int MaxHeld = 16;
    private static readonly TimeSpan HoldTime = TimeSpan.FromMilliseconds(20);

    private readonly List<(HeldDatagram Datagram, long ReleaseAt, long Since)> _held = [];
    private ulong _random = seed;
    private long _bytes;

    /// <summary>Datagrams larger than <c>Size</c> are dropped. After <c>Bytes</c> bytes of traffic, the limit changes to <c>Then</c>.</summary>
    public (int Size, long Bytes, int Then) Mtu { get; init; } = (int.MaxValue, long.MaxValue, 0);

    /// <summary>The size in bytes of the largest datagram that was not dropped.</summary>
    public int Largest { get; private set; }

    public long Seen { get; private set; }

    public long Dropped { get; private set; }

    public long Delayed { get; private set; }

    /// <summary>True while datagrams are held back.</summary>
    public bool IsHolding => _held.Count > 0;

    /// <summary>Drops, delays or forwards a datagram.</summary>
    public void Push(HeldDatagram datagram)
    {
        Seen++;
        _bytes += datagram.Bytes.Length;
        var drop = NextUnit() < loss;
        drop |= datagram.Bytes.Length > (_bytes < Mtu.Bytes ? Mtu.Size : Mtu.Then);
        if (!drop)
            Largest = Math.Max(Largest, datagram.Bytes.Length);
        var delay = NextUnit() < reorder;
        var later = 1 + (long)(Next() % 4);
        if (drop)
        {
            Dropped++;
        }
        else if (delay && _held.Count < MaxHeld)
        {
            Delayed++;
            _held.Add((datagram, Seen + later, clock.GetTimestamp()));
        }
        else
        {
            pass(datagram);
        }
        Release();
    }

    /// <summary>Forwards the delayed datagrams that are due.</summary>
    public void Release()
    {
        for (var i = 0; i < _held.Count;)
        {
            var (datagram, releaseAt, since) = _held[i];
            if (Seen < releaseAt && clock.GetElapsedTime(since) < HoldTime)
            {
                i++;
                continue;
            }
            _held.RemoveAt(i);
            pass(datagram);
        }
    }

    /// <summary>SplitMix64, the generator that the independent peer uses.</summary>
    public static ulong Next(ref ulong state)
    {
        var z = state += 0x9e3779b97f4a7c15;
        z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
        z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
        return z ^ (z >> 31);
    }

    private ulong Next() => Next(ref _random);

    private double NextUnit() => (Next() >> 11) * (1.0 / (1UL << 53));
}
