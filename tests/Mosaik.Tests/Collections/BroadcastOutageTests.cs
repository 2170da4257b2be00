using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Streams;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Collections;

/// <summary>How long a broadcast's messages wait for read-your-writes. The listener is a learner, and the sender is not in the group.</summary>
public sealed class BroadcastOutageTests : IDisposable
{
    private readonly QuicCluster _cluster = new(seed: 1);
    private readonly List<(double Delay, int Value)> _reads = [];
    private Network _voter = null!, _learner = null!; // each test starts with StartAsync
    private Map<string, int> _source = null!;
    private Broadcast<double> _sender = null!;

    public void Dispose() => _cluster.Dispose();

    [Theory, InlineData(false), InlineData(true)]
    public void An_outage_delays_messages_once_by_an_election_timeout_and_reads_are_current_afterwards(bool hidesScope) => _cluster.Run(async () =>
    {
        await StartAsync(new(), hidesScope);
        for (var outage = 1; outage <= 2; outage++)
        {
            _reads.Clear();
            _cluster.Wire.Links.Partition([QuicCluster.HostOf(_voter)], [QuicCluster.HostOf(_learner)]);
            for (var i = 0; i < 200; i++)
            {
                await _sender.SendAsync(_cluster.Now);
                await _cluster.DelayAsync(0.1);
            }

            Assert.Equal(200, _reads.Count);
            Assert.InRange(_reads.Max(static read => read.Delay), 0.7, 1.1);
            Assert.InRange(_reads.Skip(11).Max(static read => read.Delay), 0, 0.05);

            _cluster.Wire.Links.Heal();
            await _cluster.DelayAsync(20);
            DelayReplication(seconds: 0.1);
            Assert.Equal(outage, (await AnnounceAsync(outage)).Value);
            DelayReplication(seconds: 0.001);
            await _cluster.DelayAsync(20);
        }
    });

    [Fact]
    public void A_distant_leader_is_no_outage() => _cluster.Run(async () =>
    {
        await StartAsync(new(), hidesScope: false, oneWaySeconds: 0.6);
        for (var n = 1; n <= 3; n++)
        {
            var (delay, value) = await AnnounceAsync(n);
            Assert.Equal((n, true), (value, delay > 1.1));
        }
    });

    [Fact]
    public void A_listener_that_allows_stale_reads_never_waits() => _cluster.Run(async () =>
    {
        await StartAsync(new() { AllowsStaleReads = true }, hidesScope: false, oneWaySeconds: 0.1);
        var (delay, value) = await AnnounceAsync(1);
        Assert.Equal((0, true), (value, delay < 0.05));
    });

    private void DelayReplication(double seconds)
    {
        var (voter, learner, latency) = (QuicCluster.HostOf(_voter), QuicCluster.HostOf(_learner), TimeSpan.FromSeconds(seconds));
        _cluster.Wire.Links.Set(voter, learner, new() { MinLatency = latency, MaxLatency = latency });
        _cluster.Wire.Links.Set(learner, voter, new() { MinLatency = latency, MaxLatency = latency });
    }

    private async Task<(double Delay, int Value)> AnnounceAsync(int value)
    {
        _reads.Clear();
        await _source.SetAsync("stock", value);
        await _sender.SendAsync(_cluster.Now);
        await _cluster.UntilAsync(() => _reads.Count == 1, 10, "the message");
        return _reads[0];
    }

    private async Task StartAsync(BroadcastOptions listening, bool hidesScope, double oneWaySeconds = 0.001)
    {
        _cluster.SetRoundTrip(0.002);
        _voter = await _cluster.StartAsync();
        _learner = await _cluster.StartAsync(static options => options with { Groups = options.Groups with { Policy = options.Groups.Policy with { UsesReadYourWrites = true } } });
        DelayReplication(oneWaySeconds);
        _sender = (await _cluster.StartAsync()).Streams.Broadcast<double>("changes");
        _source = _voter.Collections.Map<string, int>("stock", new CollectionOptions { Safety = Safety.Majority(1) });
        var copy = _learner.Collections.Map<string, int>("stock", new CollectionOptions { Safety = Safety.Majority(1), Role = GroupRole.Learner });
        var listener = _learner.Streams.Broadcast<double>("changes", listening);
        await _source.When.Online();
        await _source.SetAsync("stock", 0);
        await _cluster.DelayAsync(30);
        Assert.True(copy.ContainsKey("stock") && _sender.Listeners.Count > 0);
        _ = ListenAsync(hidesScope ? listener.Where(static message => !message.IsGap) : listener);

        async Task ListenAsync(IAsyncEnumerable<BroadcastMessage<double>> messages)
        {
            await foreach (var message in messages)
                _reads.Add((_cluster.Now - message.Datum, copy["stock"]));
        }
    }
}
