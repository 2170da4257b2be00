using System.Globalization;
using Mosaik.Caching.Protocol;
using Mosaik.Testing;

namespace Mosaik.Tests.Caching;

/// <summary>
/// Randomized tests of cache cores that write, remove, look up and compute values, with small capacities and clock skew.
/// <c>MOSAIK_CACHE_SEEDS=5000</c> sets the number of seeds, and <c>MOSAIK_CACHE_SEED</c> the first seed.
/// </summary>
public sealed class CacheSeedTests
{
    public enum FaultLevel
    {
        /// <summary>Messages are delayed, duplicated and reordered.</summary>
        Calm,

        /// <summary>Some messages are also lost.</summary>
        Lossy,

        /// <summary>Many messages are lost or delayed by seconds, links fail in one or both directions, and nodes restart.</summary>
        Stormy,
    }

    [Theory, Slow]
    [InlineData(FaultLevel.Calm), InlineData(FaultLevel.Lossy), InlineData(FaultLevel.Stormy)]
    public void No_stale_value_returns_and_all_nodes_converge(FaultLevel faults)
    {
        var first = Setting("MOSAIK_CACHE_SEED", 1);
        for (var seed = first; seed < first + Setting("MOSAIK_CACHE_SEEDS", faults == FaultLevel.Stormy ? 100UL : 25); seed++)
        {
            if (Record.Exception(new Scenario(seed, faults).Run) is { } failure)
                Assert.Fail($"MOSAIK_CACHE_SEED={seed} MOSAIK_CACHE_SEEDS=1: {failure}");
        }
    }

    private static ulong Setting(string name, ulong usual) =>
        Environment.GetEnvironmentVariable(name) is { } text ? ulong.Parse(text, CultureInfo.InvariantCulture) : usual;

    /// <summary>The run of one seed. Its expectations come from the calls and the messages, not from the cores' tables.</summary>
    private sealed class Scenario
    {
        private const int Keys = 8, LongestCalmDelay = 40;

        private readonly SimulationRandom _random;
        private readonly FaultLevel _faults;
        private readonly CacheSettings _settings;
        private readonly CoreNet _net;
        private readonly int _slots;
        private readonly bool _hasAmpleCapacity;
        private readonly HashSet<(int From, int To)> _blockedLinks = [];
        private readonly Dictionary<(CacheCore Core, int Key), CacheVersion> _seen = [];
        private readonly Dictionary<long, CacheVersion> _versionOf = [];
        private readonly Dictionary<int, (CacheVersion Version, TimeSpan At, long? Value)> _latest = [];
        private readonly List<(CacheCore Core, Lookup Lookup)> _lookups = [];
        private readonly List<(CacheCore Core, int Key, CacheVersion Version)> _awaited = [];
        private bool _isOver;

        public Scenario(ulong seed, FaultLevel faults)
        {
            (_random, _faults) = (new SimulationRandom(seed), faults);
            (_slots, _hasAmpleCapacity) = (2 + Below(3), Below(3) == 0);
            _settings = CoreNet.Defaults with
            {
                MaxBytes = _hasAmpleCapacity ? 1 << 20 : (2 + Below(5)) * (CacheEntry.OverheadBytes + 8),
                MaxLoggedWrites = _hasAmpleCapacity ? 65_536 : 1 << Below(6),
                TargetMessageBytes = 1 << (5 + Below(5)),
                ChunkBytes = _hasAmpleCapacity || Below(2) == 0 ? 1024 : 1,
                InvalidationSpread = TimeSpan.FromSeconds(Below(6)),
            };
            _net = new CoreNet(_settings) { Delays = Delays, Received = OnReceived, Stepped = Check };
        }

        public void Run()
        {
            for (var slot = 0; slot < _slots; slot++)
                Start(slot);
            _net.Run(_faults == FaultLevel.Stormy ? 0 : 3.1);
            for (var step = 0; step < 150; step++)
            {
                Step(Below(_slots), Below(Keys));
                _net.Run(Below(Below(8) == 0 ? 1500 : 60) / 1000.0);
            }

            _isOver = true;
            _blockedLinks.Clear();
            _net.Run(25);
            Assert.DoesNotContain(_lookups, l => _net.Cores.ContainsValue(l.Core) && l.Lookup.State == LookupState.Pending);
            Assert.DoesNotContain(_awaited, a => _net.Cores.ContainsValue(a.Core));
            for (var key = 0; key < Keys; key++)
                CheckAgreement(key);
        }

        private int Below(int bound) => _random.NextBelow(bound);

        private void Start(int slot) => _net.Start(slot, TimeSpan.FromSeconds(Below(600)));

        private int[] Delays(int from, int to)
        {
            var faults = _isOver ? FaultLevel.Calm : _faults;
            if (_blockedLinks.Contains((from, to)) || Below(100) < faults switch { FaultLevel.Calm => 0, FaultLevel.Lossy => 3, _ => 15 })
                return [];
            var delay = 1 + Below(faults == FaultLevel.Stormy && Below(10) == 0 ? 4000 : LongestCalmDelay);
            return Below(20) == 0 ? [delay, 1 + Below(LongestCalmDelay)] : [delay];
        }

        private void Step(int slot, int key)
        {
            var core = _net[slot];
            switch (Below(_faults == FaultLevel.Stormy ? 24 : 20))
            {
                case < 9:
                    var value = Below(3) == 0 ? null : (long?)_versionOf.Count;
                    var isAwaited = Below(2) == 0;
                    core.Write(CoreNet.Key(key), value is { } number ? CoreNet.Value(number) : null, Expiry(), _net.Now, isAwaited);
                    var version = OnWritten(core, key, value, _net.Now);
                    if (isAwaited)
                        _awaited.Add((core, key, version));
                    _net.Flush(slot);
                    break;
                case < 15:
                    Read(slot, key, hasFactory: false);
                    break;
                case < 20:
                    for (var each = 0; each < _slots; each++)
                        Read(each, key, hasFactory: true);
                    break;
                case < 22:
                    BlockLink(slot, Below(_slots), isolates: Below(2) == 0);
                    break;
                case 22:
                    _blockedLinks.Clear();
                    break;
                default:
                    Start(slot);
                    break;
            }
        }

        private Expiry Expiry() => _hasAmpleCapacity || Below(4) > 0
            ? CoreNet.Forever
            : new Expiry(TimeSpan.FromMilliseconds(1 + Below(5000)), TimeSpan.FromMilliseconds(Below(2) * Below(2000)));

        private void BlockLink(int slot, int other, bool isolates)
        {
            _blockedLinks.Add((slot, other));
            for (var each = 0; isolates && each < _slots; each++)
                _blockedLinks.UnionWith([(slot, each), (each, slot)]);
        }

        private void Read(int slot, int key, bool hasFactory)
        {
            var core = _net[slot];
            if (core.Table.Find(CoreNet.Key(key)) is not { } entry || !entry.IsLiveAt(_net.Now))
                _lookups.Add((core, core.StartLookup(CoreNet.Key(key), hasFactory, _net.Now)));
            else if (entry.RecordRead(_net.Now))
                core.QueueRenewal(entry, _net.Now);
            _net.Flush(slot);
        }

        private CacheVersion OnWritten(CacheCore core, int key, long? value, TimeSpan countsFrom)
        {
            var version = core.Table.Find(CoreNet.Key(key))!.Version; // it was just put there
            if (value is { } number)
                _versionOf[number] = version;
            var hasEarlier = _latest.TryGetValue(key, out var latest);
            if (!hasEarlier || version.IsAfter(latest.Version))
                _latest[key] = (version, countsFrom, value);
            else if (_faults == FaultLevel.Calm)
                Assert.True(countsFrom - latest.At <= TimeSpan.FromMilliseconds(2 * LongestCalmDelay), "an earlier write has won");
            See(core, key, version);
            return version;
        }

        private void OnReceived(CacheCore core, CacheMessage message)
        {
            foreach (var record in message.Writes)
                See(core, KeyOf(record.Key), record.Version);
        }

        private void See(CacheCore core, int key, CacheVersion version)
        {
            if (version.IsAfter(_seen.GetValueOrDefault((core, key))))
                _seen[(core, key)] = version;
        }

        private static int KeyOf(byte[] bytes) => bytes[0] / 2;

        private CacheVersion? LiveVersion(CacheCore core, int key) =>
            core.Table.Find(CoreNet.Key(key)) is { } entry && entry.IsLiveAt(_net.Now) ? _versionOf[CoreNet.ValueOf(entry)!.Value] : null; // it is live

        private void Check(CacheCore core)
        {
            Assert.True(core.Table.Bytes <= _settings.MaxBytes, "more than the bound");
            for (var key = 0; key < Keys; key++)
            {
                if (LiveVersion(core, key) is not { } version)
                    continue;
                Assert.False(_seen.GetValueOrDefault((core, key)).IsAfter(version), "an old value has come back");
                See(core, key, version);
            }

            while (core.CompletedLookups.TryDequeue(out var lookup))
            {
                if (lookup.State == LookupState.Computing)
                    RunFactory(core, lookup);
            }

            _awaited.RemoveAll(write => write.Core == core && write.Version.Sequence <= core.AckedWriteCount && CheckDelivered(write.Key, write.Version));
        }

        /// <summary>
        /// Checks that no node serves an older value. Skipped if the write log can overflow, because older values are then invalidated only
        /// gradually.
        /// </summary>
        private bool CheckDelivered(int key, CacheVersion version)
        {
            if (_faults == FaultLevel.Calm && _hasAmpleCapacity)
                Assert.DoesNotContain(_net.Cores.Values, core => LiveVersion(core, key) is { } has && version.IsAfter(has));
            return true;
        }

        private void RunFactory(CacheCore core, Lookup lookup)
        {
            var (key, since) = (KeyOf(lookup.Key), _net.Now);
            if (_faults == FaultLevel.Calm)
                Assert.DoesNotContain(_lookups, l => l.Core != core && l.Lookup.State == LookupState.Computing && KeyOf(l.Lookup.Key) == key);
            _net.Later(TimeSpan.FromMilliseconds(Below(700)), () =>
            {
                _lookups.RemoveAll(l => l.Lookup == lookup);
                if (!_net.Cores.ContainsValue(core))
                    return;
                if (Below(5) == 0)
                {
                    core.AbandonLookup(lookup);
                    return;
                }

                var value = _versionOf.Count;
                core.OnComputed(lookup, CoreNet.Value(value), Expiry(), _net.Now);
                if (lookup.State == LookupState.Computing)
                    OnWritten(core, key, value, since);
                _net.Flush(_net.Cores.First(c => c.Value == core).Key);
            });
        }

        /// <summary>
        /// No node may serve a version older than one that a running node has seen. With enough capacity and no severe faults, all must
        /// have the last write.
        /// </summary>
        private void CheckAgreement(int key)
        {
            var lookups = _net.Cores.Keys.Where(slot => _net.Peek(slot, key) is null).Select(slot => _net.LookUp(slot, key)).ToArray();
            _net.Run(0.5);
            Assert.DoesNotContain(lookups, static l => l.State == LookupState.Pending);
            foreach (var (slot, core) in _net.Cores)
            {
                if (LiveVersion(core, key) is { } version)
                    Assert.DoesNotContain(_net.Cores.Values, other => _seen.GetValueOrDefault((other, key)).IsAfter(version));
                if (_hasAmpleCapacity && _faults != FaultLevel.Stormy)
                    Assert.Equal(_latest.GetValueOrDefault(key).Value, _net.Peek(slot, key));
            }
        }
    }
}
