using Microsoft.Extensions.Time.Testing;
using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Bootstrap;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Signatures;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>The smaller parts of the core: identity, budgets, caches, probing, options.</summary>
public sealed class DiscoveryPartsTests
{
    private const long Now = 1_760_000_000_000;

    [Fact]
    public void DHT_polling_slows_twelvefold_with_neighbors_or_without_results()
    {
        var backoff = new DhtPollBackoff(TimeSpan.FromSeconds(2), static () => 0);
        Assert.Equal(TimeSpan.FromSeconds(24), backoff.GetNextDelay(isIsolated: false, hasFoundPeer: false));
        var pauses = Enumerable.Range(0, 30).Select(_ => backoff.GetNextDelay(isIsolated: true, hasFoundPeer: false).TotalSeconds).ToArray();
        Assert.Equal([2, 4, 8, 16, 24], pauses.Distinct());
    }

    [Fact]
    public void An_earlier_run_is_superseded_three_times_and_then_reported_as_a_duplicate()
    {
        var guard = new IdentityGuard(new DiscoveryOptions());
        var highWater = new PeerVersion(Now, Now);
        var found = new PeerVersion(Now + 1, Now + 1);
        IdentityDecision Probe(int second)
        {
            Assert.True(guard.TryBeginProbe(found, Second(second)));
            Assert.False(guard.TryBeginProbe(found, Second(second))); // one at a time
            return guard.OnProbeFinished(null, highWater, Second(second));
        }

        Assert.Equal(new IdentityDecision(found, false, false), Probe(0));
        Assert.False(guard.TryBeginProbe(found, Second(4)));
        Assert.Equal(default, Probe(14)); // once per interval
        Assert.Equal(found, Probe(29).VersionToSupersede);
        Assert.Equal(found, Probe(44).VersionToSupersede);
        Assert.Equal(new IdentityDecision(null, true, false), Probe(59));
        Assert.Equal(default, Probe(118));
        Assert.True(Probe(123).ShouldReport);
        Assert.Null(guard.NextProbeAt);
    }

    [Fact]
    public void An_older_entry_of_an_earlier_run_is_ignored()
    {
        var guard = new IdentityGuard(new DiscoveryOptions());
        Assert.True(guard.TryBeginProbe(new PeerVersion(Now - 1000, Now - 500), Second(0)));
        Assert.Equal(default, guard.OnProbeFinished(null, new PeerVersion(Now, Now), Second(2)));
    }

    [Fact]
    public void The_first_of_two_duplicate_processes_supersedes_the_second()
    {
        var found = new PeerVersion(Now + 100, Now + 100);
        var first = new IdentityGuard(new DiscoveryOptions());
        Assert.True(first.TryBeginProbe(found, Second(0)));
        Assert.Equal(new IdentityDecision(found, true, false), first.OnProbeFinished(new DuplicateNode("b", StartedFirst: false), new(Now, Now + 5), Second(0)));

        var second = new IdentityGuard(new DiscoveryOptions());
        Assert.True(second.TryBeginProbe(new PeerVersion(Now + 101, Now + 102), Second(0)));
        Assert.Equal(new IdentityDecision(null, true, false), second.OnProbeFinished(new DuplicateNode("a", StartedFirst: true), found, Second(0)));
        Assert.Equal(Second(5), second.NextProbeAt);
        Assert.True(second.TryBeginProbe(null, Second(5)));
        Assert.Equal(default, second.OnProbeFinished(new DuplicateNode("a", StartedFirst: true), found, Second(5))); // already reported
        Assert.True(second.TryBeginProbe(null, Second(60)));
        Assert.True(second.OnProbeFinished(new DuplicateNode("a", StartedFirst: true), found, Second(60)).ShouldReport);

        // The first process has stopped. The second must now supersede its entry.
        Assert.True(second.TryBeginProbe(null, Second(65)));
        Assert.Equal(new IdentityDecision(new PeerVersion(Now + 101, Now + 102), false, true), second.OnProbeFinished(null, found, Second(65)));
        Assert.Null(second.DuplicateNode);
    }

    private static TimeSpan Second(int seconds) => TimeSpan.FromSeconds(seconds);

    [Fact]
    public void The_signature_budget_is_2000_per_second_with_a_burst_of_20000()
    {
        var budget = new SignatureBudget();
        Assert.Equal(TimeSpan.Zero, budget.Reserve(20_000, TimeSpan.Zero));
        Assert.Equal(TimeSpan.FromSeconds(5), budget.Reserve(10_000, TimeSpan.Zero));
        Assert.Equal(TimeSpan.FromSeconds(5.5), budget.Reserve(1000, TimeSpan.Zero));
        Assert.Equal(TimeSpan.Zero, budget.Reserve(1000, TimeSpan.FromSeconds(6)));
        Assert.Equal(TimeSpan.Zero, budget.Reserve(20_000, TimeSpan.FromSeconds(100)));
        Assert.NotEqual(TimeSpan.Zero, budget.Reserve(1, TimeSpan.FromSeconds(100)));
    }

    [Fact]
    public void When_verifications_are_scarce_a_neighbor_gets_a_quarter()
    {
        var budget = new SignatureBudget();
        PeerId loud = TestEntries.Key(1).PeerId, quiet = TestEntries.Key(2).PeerId;
        int Take(PeerId neighbor, TimeSpan now)
        {
            var taken = 0;
            while (taken < 100_000 && budget.TryAcquire(neighbor, now))
                taken++;
            return taken;
        }
        Assert.InRange(Take(loud, TimeSpan.Zero), 9_999, 10_001); // up to half of the budget, before it becomes scarce
        Assert.InRange(Take(quiet, TimeSpan.Zero), 4_999, 5_001); // a quarter is still available
        Assert.InRange(Take(loud, TimeSpan.FromSeconds(1)), 499, 501); // a quarter of one second's refill
        Assert.InRange(Take(quiet, TimeSpan.FromSeconds(1)), 499, 501);
        budget.Reserve(20_000, TimeSpan.FromSeconds(1)); // a sync exhausts the budget, so gossip is dropped
        Assert.Equal(0, Take(quiet, TimeSpan.FromSeconds(2)));
    }

    [Fact]
    public void Logging_is_limited_per_peer_and_interval_and_suppressed_lines_are_counted()
    {
        var limiter = new PeerLogLimiter(TimeSpan.FromMinutes(1), capacity: 3);
        bool Pass(int peer, int seconds, out int suppressed) =>
            limiter.TryPass(TestEntries.Key(peer).PeerId, TimeSpan.FromSeconds(seconds), out suppressed);
        Assert.True(Pass(1, 0, out _));
        Assert.False(Pass(1, 59, out _));
        Assert.False(Pass(1, 59, out _));
        Assert.True(Pass(2, 59, out var suppressed));
        Assert.Equal(0, suppressed);
        Assert.True(Pass(1, 60, out suppressed));
        Assert.Equal(2, suppressed);
        Assert.True(Pass(3, 60, out _));
        Assert.True(Pass(4, 60, out _)); // the table is full and is cleared
        Assert.True(Pass(1, 60, out suppressed));
        Assert.Equal(0, suppressed);
    }

    [Fact]
    public void The_cache_keeps_the_recently_used_and_only_successes()
    {
        var cache = new SignatureCache(2);
        SignedPeerEntry[] entries = [.. Enumerable.Range(1, 3).Select(i => TestEntries.Make(i, Now, Now))];
        var verifier = new SignatureVerifier(cache);
        bool Known(int i) => cache.Contains(entries[i].Id, entries[i].Digest, entries[i].Signature);
        bool Verify(int i) => verifier.Verify(entries[i].Id, entries[i].Digest, entries[i].Signature);

        Assert.True(Verify(0) && Verify(1));
        Assert.True(Known(0)); // the older one is used again
        Assert.True(Verify(2));
        Assert.True(Known(0) && Known(2) && !Known(1));
        Assert.False(verifier.Verify(entries[0].Id, entries[1].Digest, entries[1].Signature));
        Assert.False(cache.Contains(entries[0].Id, entries[1].Digest, entries[1].Signature));
        Assert.Equal(4, verifier.RequestCount);
    }

    [Fact]
    public void The_cache_evicts_signatures_that_have_not_been_used_for_two_minutes()
    {
        var time = new FakeTimeProvider();
        var cache = new SignatureCache(time: time);
        SignedPeerEntry[] entries = [.. Enumerable.Range(1, 4).Select(i => TestEntries.Make(i, Now, Now))];
        void Add(SignedPeerEntry entry) => cache.Add(entry.Id, entry.Digest, entry.Signature);
        bool IsKnown(SignedPeerEntry entry) => cache.Contains(entry.Id, entry.Digest, entry.Signature);

        Array.ForEach(entries[..3], Add);
        time.Advance(TimeSpan.FromMinutes(1));
        Assert.True(IsKnown(entries[0]));
        time.Advance(TimeSpan.FromMinutes(1));
        Add(entries[3]);
        Assert.Equal([true, false, false, true], entries.Select(IsKnown));
    }

    [Fact]
    public void A_verified_entry_is_reused_while_its_signature_is_cached()
    {
        var verifier = new SignatureVerifier(new SignatureCache(2));
        SignedPeerEntry[] entries = [.. Enumerable.Range(1, 3).Select(i => Verified(TestEntries.Make(i, Now, Now).Bytes.ToArray()))];
        Assert.False(verifier.TryGetVerified(entries[0].Signature, entries[0].Bytes.Span, out _)); // the least recently used one
        Assert.True(verifier.TryGetVerified(entries[1].Signature, entries[1].Bytes.ToArray(), out var recalled));
        Assert.Same(entries[1], recalled);
        var other = entries[2].Bytes.ToArray();
        other[0] ^= 1;
        Assert.False(verifier.TryGetVerified(entries[2].Signature, other, out _));
        Assert.Same(entries[2], Verified(entries[2].Bytes.ToArray()));

        SignedPeerEntry Verified(byte[] bytes)
        {
            Assert.Equal(EntryFault.None, SignedPeerEntry.TryDecode(bytes, verifier, out var entry));
            return entry!; // verified
        }
    }

    [Fact]
    public void Probes_are_spread_bounded_and_made_superfluous_by_samples()
    {
        var options = new DiscoveryOptions { RttProbe = RttProbe.Always, RttProbeInterval = TimeSpan.FromSeconds(30) };
        var prober = new RttProber(options, new SeededRandom(3));
        prober.Start(TimeSpan.Zero);
        PeerId[] peers = [.. Enumerable.Range(1, 40).Select(i => TestEntries.Key(i).PeerId)];
        var probed = new Dictionary<PeerId, TimeSpan>();
        var firstRound = prober.NextDueAt!.Value;
        Assert.InRange(firstRound.TotalSeconds, 15, 45);
        foreach (var sampled in peers.Take(10))
            prober.OnSample(sampled, firstRound);
        var now = firstRound;
        var most = 0;
        var running = new List<PeerId>();
        while (now < firstRound + TimeSpan.FromSeconds(14))
        {
            var due = new List<PeerId>();
            prober.CollectDue(now, () => peers, _ => true, due);
            foreach (var id in due)
                Assert.True(probed.TryAdd(id, now));
            running.AddRange(due);
            most = Math.Max(most, running.Count);
            if (running.Count == RttProber.MaxConcurrentProbes)
            {
                foreach (var id in running)
                    prober.OnProbeFinished(id);
                running.Clear();
            }
            now += TimeSpan.FromMilliseconds(50);
        }
        Assert.InRange(most, 1, RttProber.MaxConcurrentProbes);
        Assert.InRange(probed.Count, 5, 30);
        Assert.DoesNotContain(probed.Keys, id => peers.Take(10).Contains(id));
        Assert.True(probed.Values.Distinct().Count() > 4, "spread over the interval");
    }

    [Fact]
    public void Peers_are_probed_only_when_rtt_is_needed()
    {
        var peer = TestEntries.Key(1).PeerId;
        var prober = new RttProber(new DiscoveryOptions(), new SeededRandom(3));
        prober.Start(TimeSpan.Zero);
        var due = new List<PeerId>();
        void RunTo(int seconds)
        {
            for (var s = 0; s < seconds; s++)
                prober.CollectDue(TimeSpan.FromSeconds(s), () => [peer], _ => true, due);
        }
        RunTo(300);
        Assert.Empty(due);
        prober = new RttProber(new DiscoveryOptions { MaxRtt = TimeSpan.FromSeconds(1) }, new SeededRandom(3));
        RunTo(600);
        Assert.Equal([peer], due);
        var never = new RttProber(new DiscoveryOptions { RttProbe = RttProbe.Never, MaxRtt = TimeSpan.FromSeconds(1) }, new SeededRandom(1));
        Assert.Null(never.NextDueAt);
    }

    public static TheoryData<string, DiscoveryOptions> InvalidOptions => new()
    {
        { nameof(DiscoveryOptions.EventsBacklog), new DiscoveryOptions { EventsBacklog = 0 } },
        { nameof(DiscoveryOptions.PurgeAfter), new DiscoveryOptions { PurgeAfter = TimeSpan.Zero } },
        { nameof(DiscoveryOptions.PurgeAfter), new DiscoveryOptions { PurgeAfter = TimeSpan.FromSeconds(22.5) } },
        { nameof(DiscoveryOptions.MaxTimeDrift), new DiscoveryOptions { MaxTimeDrift = TimeSpan.FromSeconds(-1) } },
        { nameof(DiscoveryOptions.AnnounceInterval), new DiscoveryOptions { AnnounceInterval = TimeSpan.Zero } },
        { nameof(DiscoveryOptions.AnnounceJitter), new DiscoveryOptions { AnnounceJitter = 1.01 } },
        { nameof(DiscoveryOptions.AnnounceJitter), new DiscoveryOptions { AnnounceJitter = double.NaN } },
        { nameof(DiscoveryOptions.GracefulDepartureWindow), new DiscoveryOptions { GracefulDepartureWindow = TimeSpan.FromSeconds(-1) } },
        { nameof(DiscoveryOptions.GracefulDepartureWindow), new DiscoveryOptions { GracefulDepartureWindow = TimeSpan.FromHours(1) } },
        { nameof(DiscoveryOptions.RttProbe), new DiscoveryOptions { RttProbe = (RttProbe)9 } },
        { nameof(DiscoveryOptions.RttProbeInterval), new DiscoveryOptions { RttProbeInterval = TimeSpan.Zero } },
        { nameof(DiscoveryOptions.MaxRtt), new DiscoveryOptions { MaxRtt = TimeSpan.Zero } },
        { nameof(DiscoveryOptions.BootstrapPeers), new DiscoveryOptions { BootstrapPeers = default } },
        { nameof(DiscoveryOptions.Tags), new DiscoveryOptions { Tags = default } },
    };

    [Theory, MemberData(nameof(InvalidOptions), DisableDiscoveryEnumeration = true)]
    public async Task Options_that_cannot_work_are_refused_before_anything_starts(string property, DiscoveryOptions options)
    {
        var e = await Assert.ThrowsAsync<MosaikConfigurationException>(
            async () => await ProtocolNode.StartAsync("my-app", new NetworkOptions { Discovery = options }));
        Assert.Equal($"DiscoveryOptions.{property}", e.Property);
    }

    [Fact]
    public void The_defaults_are_those_of_the_specification()
    {
        var options = new DiscoveryOptions();
        options.Validate();
        Assert.Equal(100, options.EventsBacklog);
        Assert.Equal(TimeSpan.FromSeconds(300), options.PurgeAfter);
        Assert.Equal(TimeSpan.FromSeconds(50), options.MaxTimeDrift);
        Assert.Equal(TimeSpan.FromSeconds(15), options.AnnounceInterval);
        Assert.Equal(0.5, options.AnnounceJitter);
        Assert.Equal(TimeSpan.FromMilliseconds(500), options.GracefulDepartureWindow);
        Assert.Equal(RttProbe.WhenNeeded, options.RttProbe);
        Assert.Equal(TimeSpan.FromSeconds(30), options.RttProbeInterval);
        Assert.Null(options.MaxRtt);
    }
}
