using System.Buffers.Binary;
using System.Net;
using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Testing;

namespace Mosaik.Simulation.Caching;

/// <summary>
/// Each key has one client, which numbers its writes and sends each through any node. After a write or removal is acknowledged, no connected
/// replica may serve a lower number. A replica behind a slow link is connected. The others must catch up once their fault has ended.
/// </summary>
internal sealed class CacheWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    private const int Keys = 4, LargeValueBytes = 150_000;
    private const string Stale = "no connected replica serves an older value", Bystander = "session";

    private readonly List<Replica> _replicas = [];
    private readonly int[] _acknowledged = new int[Keys];
    private Replica? _isolated;
    private int _lastNumber, _fillers, _starts;
    private bool _isPaused;
    private int _pending;

    protected override async Task RunAsync()
    {
        var random = RandomOf("plan");
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(1 + random.NextBelow(20)), 0);
        for (var count = 3 + random.NextBelow(3); _replicas.Count < count;)
            _replicas.Add(await StartAsync(_replicas.Count));
        await RecoverAsync();
        await _replicas[0].Cache.SetAsync(Bystander, new byte[sizeof(int)]);
        var clients = Enumerable.Range(0, Keys).Select(key => Spawn($"the client of key {key}", () => RunClientAsync(key))).ToArray();
        var hasCrashed = false;
        for (var round = 0; round < 2; round++)
        {
            await DelayAsync(TimeSpan.FromMilliseconds(random.NextBelow(2000)));
            var (victim, fault) = (_replicas[random.NextBelow(_replicas.Count)], random.NextBelow(3));
            hasCrashed |= fault == 2;
            await (fault switch { 0 => SlowDownAsync(victim), 1 => PartitionAsync(victim, random), _ => CrashAsync(victim) });
            await RecoverAsync();

            // Only the writes of a crashed node can be lost permanently, which makes the others invalidate unrelated entries.
            if (!hasCrashed && _replicas.Find(static r => !r.Cache.TryGetValue(Bystander, out _)) is { } poorer)
                Fail("unrelated entries survive", $"n{poorer.Index} has lost an entry that nobody has changed");
        }

        IsStopping = true;
        await ExpectAsync(Task.WhenAll(clients), 30, "calls complete", "the clients have stopped");
        await Task.WhenAll(_replicas.Select(static r => r.Network.DisposeAsync().AsTask()));
    }

    protected override string Describe() => string.Join("; ", _replicas.Select(static r => $"n{r.Index}: {r.Cache.Members.Count} members, warm: {r.Cache.IsWarm}"));

    /// <summary>The keys are long enough to be replaced by digests in the write log.</summary>
    private static string NameOfKey(int key) => $"{key}/".PadRight(100, 'k');

    /// <summary>Each start has its own address. The in-memory transport would spend the bandwidth of a link on connections to a crashed node.</summary>
    private async Task<Replica> StartAsync(int index)
    {
        var host = new IPAddress([10, 5, 0, (byte)++_starts]);
        var network = await StartNodeAsync($"n{index}", new NetworkOptions { BindAddresses = [new IPEndPoint(host, 4433)] }, []);
        return new Replica(index, host, network, network.Collections.Cache<string, byte[]>("simulated"));
    }

    private async Task SlowDownAsync(Replica victim)
    {
        Faults.Count(FaultKind.SlowReader);
        var others = _replicas.FindAll(r => r != victim);
        others.ForEach(r => Transports.Links.Set(r.Host, victim.Host, Transports.Links.Default with { Bandwidth = 300_000 }));
        for (var i = 0; i < 100; i++)
            others[0].Cache.Set($"filler {i}", new byte[10_000]);
        await DelayAsync(TimeSpan.FromSeconds(6));
        others.ForEach(r => Transports.Links.Set(r.Host, victim.Host, null));
    }

    private async Task PartitionAsync(Replica victim, SimulationRandom random)
    {
        Faults.Count(FaultKind.Partition);
        _isolated = victim;
        Transports.Links.Partition([victim.Host], _replicas.Where(r => r != victim).Select(static r => r.Host));
        await DelayAsync(TimeSpan.FromMilliseconds(500 + random.NextBelow(5000)));
        if (random.NextBelow(2) == 0)
        {
            // The connections time out, and the victim's writes have to be resent as digests.
            await PauseAsync();
            await DelayAsync(TimeSpan.FromSeconds(35));
            for (var i = 0; i < 300; i++)
                victim.Cache.Remove($"{_fillers++}".PadRight(16_000));
            await DelayAsync(TimeSpan.FromSeconds(1));
        }

        Transports.Links.Heal();
    }

    private async Task CrashAsync(Replica victim)
    {
        Faults.Count(FaultKind.Crash);
        (_isolated, victim.HasCrashed) = (victim, true);
        Transports.Crash(victim.Host);
        victim.Network.Abort();
        await victim.Network.DisposeAsync();
        await DelayAsync(TimeSpan.FromSeconds(3));
        _isolated = _replicas[victim.Index] = await StartAsync(victim.Index);
    }

    private async Task PauseAsync()
    {
        _isPaused = true;
        await UntilAsync(() => _pending == 0, 30, "calls complete", "the calls have completed");
    }

    /// <summary>Waits until all replicas are connected. From then on, all of them must reflect every acknowledged write.</summary>
    private async Task RecoverAsync()
    {
        // Every pair is introduced, because the nodes of a simulation rarely repeat their announcements.
        await Task.WhenAll(from a in _replicas from b in _replicas where a.Index < b.Index select SyncAsync(a.Network, b.Network));
        await UntilAsync(() => _replicas.TrueForAll(r => r.Cache.IsWarm && r.Cache.Members.Count == _replicas.Count - 1), 60, "replicas reconnect", "all are members");
        await PauseAsync();
        await DelayAsync(TimeSpan.FromSeconds(10));
        (_isolated, _isPaused) = (null, false);
        foreach (var replica in _replicas)
        {
            _acknowledged.CopyTo(replica.Floors, 0);
            for (var key = 0; key < Keys; key++)
                CheckLocal(replica, key);
        }
    }

    private async Task RunClientAsync(int key)
    {
        var random = RandomOf($"client/{key}");
        while (!IsStopping)
        {
            await DelayAsync(TimeSpan.FromMilliseconds(1 + random.NextBelow(400)));
            var replica = _replicas[random.NextBelow(_replicas.Count)];
            if (_isPaused || replica.HasCrashed)
                continue;
            _pending++;
            try
            {
                await (random.NextBelow(4) == 0 ? ReadAsync(replica, key) : WriteAsync(replica, key, random.NextBelow(10)));
            }
            catch (NetworkClosedException) when (replica.HasCrashed)
            {
                Record(replica.Index, "interrupted", key);
            }

            _pending--;
        }
    }

    private async Task ReadAsync(Replica replica, int key)
    {
        if (await replica.Cache.GetAsync(NameOfKey(key)) is { HasValue: true, Value: { } value })
            Check(replica, key, value);
    }

    private async Task WriteAsync(Replica writer, int key, int kind)
    {
        var (number, isolatedAtStart) = (++_lastNumber, _isolated);
        var value = new byte[kind == 0 ? LargeValueBytes : sizeof(int)];
        value.AsSpan().Fill((byte)number);
        BinaryPrimitives.WriteInt32LittleEndian(value, number);
        await (kind switch
        {
            1 or 2 => writer.Cache.RemoveAsync(NameOfKey(key)),
            3 => writer.Cache.RemoveByPrefixAsync($"{key}/"),
            _ => writer.Cache.SetAsync(NameOfKey(key), value),
        });
        Record(writer.Index, "acknowledged", number);
        if (writer.HasCrashed)
            return;
        _acknowledged[key] = number;
        var isolated = _isolated ?? isolatedAtStart;
        foreach (var replica in _replicas)
        {
            if (replica == writer || (writer != isolated && replica != isolated))
                replica.Floors[key] = number;
            CheckLocal(replica, key);
        }
    }

    private void CheckLocal(Replica replica, int key)
    {
        if (replica.Cache.TryGetValue(NameOfKey(key), out var value))
            Check(replica, key, value);
    }

    private void Check(Replica replica, int key, byte[] value)
    {
        var number = BinaryPrimitives.ReadInt32LittleEndian(value);
        if (number < replica.Floors[key])
            Fail(Stale, $"n{replica.Index} serves write {number} of key {key} after write {replica.Floors[key]} was acknowledged. {Describe()}");
        if (value.AsSpan(sizeof(int)).ContainsAnyExcept((byte)number))
            Fail("values arrive intact", $"n{replica.Index} serves a corrupted value of key {key}");
    }

    private sealed record Replica(int Index, IPAddress Host, Network Network, Cache<string, byte[]> Cache)
    {
        /// <summary>For each key, the latest acknowledged write that this replica must reflect.</summary>
        public int[] Floors { get; } = new int[Keys];

        public bool HasCrashed { get; set; }
    }
}
