using System.Buffers;
using Mosaik.Caching.Protocol;
using Mosaik.Codecs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tests.Caching;

/// <summary>A simulated network of cache cores. Messages are serialized, and tests control their loss, delay and duplication.</summary>
internal sealed class CoreNet(CacheSettings settings)
{
    public static readonly Expiry Forever = new(CacheSettings.InfiniteLifetime);

    private static readonly PeerId[] Ids = [.. Enumerable.Range(0, 9).Select(static i => SecretKey.FromText($"cache {i}").PeerId)];
    private static readonly long Epoch = new DateTimeOffset(2026, 1, 1, 0, 0, 0, TimeSpan.Zero).UtcTicks;

    private readonly System.Collections.Generic.PriorityQueue<Action, (TimeSpan At, long Order)> _events = new();
    private readonly Dictionary<CacheCore, ChunkAssembler> _chunks = [];
    private long _order;
    private ulong _writers;

    public static CacheSettings Defaults { get; } = new() { MaxBytes = 1 << 20, ResponseTimeoutTicks = 4, FactoryTimeoutTicks = 120, InvalidationSpread = TimeSpan.FromSeconds(5) };

    public TimeSpan Now { get; private set; }

    /// <summary>The running core in each slot.</summary>
    public SortedDictionary<int, CacheCore> Cores { get; } = [];

    /// <summary>
    /// Given the source and destination slots, returns the delay of each copy of a message in milliseconds. An empty array drops it.
    /// </summary>
    public Func<int, int, int[]> Delays { get; set; } = static (_, _) => [1];

    /// <summary>Called after a core has received a message.</summary>
    public Action<CacheCore, CacheMessage>? Received { get; set; }

    /// <summary>Called after each step of a core.</summary>
    public Action<CacheCore>? Stepped { get; set; }

    /// <summary>The number of entries that all cores have invalidated.</summary>
    public int Invalidated { get; private set; }

    public CacheCore this[int slot] => Cores[slot];

    public static ValueCodec Values { get; } = ValueCodec.Create<long>(DatumFormat.Postcard, "test");

    public static byte[] Key(int key) => CanonicalCodec<int>.Instance.Encode(key);

    public static byte[] Value(long value) => CanonicalCodec<long>.Instance.Encode(value);

    public static long? ValueOf(CacheEntry? entry) => entry?.Value is { } bytes ? CanonicalCodec<long>.Instance.Decode(bytes) : null;

    /// <summary>Starts a core in a slot, replacing any previous one.</summary>
    public CacheCore Start(int slot, TimeSpan skew = default, CacheSettings? ownSettings = null)
    {
        var core = Cores[slot] = new CacheCore(++_writers * 0x9E3779B97F4A7C15, ownSettings ?? settings, Epoch + skew.Ticks);
        _chunks[core] = new ChunkAssembler(core.WriterId, settings.MaxEntryBytes);
        ScheduleTick();
        return core;

        void ScheduleTick() => Later(CacheSettings.TickInterval, () =>
        {
            if (Cores.GetValueOrDefault(slot) != core)
                return;
            Invalidated += core.OnTick(Now);
            Flush(slot);
            ScheduleTick();
        });
    }

    /// <summary>Starts cores, and runs until they have discovered each other.</summary>
    public CoreNet With(int count)
    {
        for (var slot = 0; slot < count; slot++)
            Start(slot);
        Run(3.1);
        return this;
    }

    public void Write(int slot, int key, long? value, Expiry? expiry = null)
    {
        this[slot].Write(Key(key), value is { } number ? Value(number) : null, expiry ?? Forever, Now);
        Flush(slot);
    }

    /// <summary>Reads a core's local value, without a lookup and without recording the read.</summary>
    public long? Peek(int slot, int key) => this[slot].Table.Find(Key(key)) is { } entry && entry.IsLiveAt(Now) ? ValueOf(entry) : null;

    public Lookup LookUp(int slot, int key, bool hasFactory = false)
    {
        var lookup = this[slot].StartLookup(Key(key), hasFactory, Now);
        Flush(slot);
        return lookup;
    }

    public void Later(TimeSpan delay, Action action) => _events.Enqueue(action, (Now + delay, _order++));

    public void Run(double seconds)
    {
        var end = Now + TimeSpan.FromSeconds(seconds);
        while (_events.TryPeek(out var action, out var when) && when.At <= end)
        {
            _events.Dequeue();
            Now = when.At;
            action();
        }

        Now = end;
    }

    /// <summary>Sends a core's pending messages.</summary>
    public void Flush(int from)
    {
        Stepped?.Invoke(this[from]);
        while (this[from].BuildNextMessage(Now) is { } message)
        {
            foreach (var to in Cores.Keys.Where(to => to != from && (message.RecipientPeer is null || message.RecipientPeer == Ids[to])))
            {
                var bytes = new ArrayBufferWriter<byte>();
                CacheWire.Encode(message, bytes);
                foreach (var delay in Delays(from, to))
                    Later(TimeSpan.FromMilliseconds(delay), () => Deliver(from, to, bytes));
            }
        }
    }

    private void Deliver(int from, int to, ArrayBufferWriter<byte> bytes)
    {
        if (!Cores.TryGetValue(to, out var core))
            return;
        Assert.True(CacheWire.TryDecode(bytes.WrittenSpan, Values, out var message, out _));
        message.AssembledRecord = _chunks[core].Add(Ids[from], message);
        core.Receive(Ids[from], message, Now);
        Received?.Invoke(core, message);
        Flush(to);
    }
}
