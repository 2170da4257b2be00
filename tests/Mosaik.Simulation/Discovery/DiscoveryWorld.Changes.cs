using System.Globalization;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Discovery;

// Measurements and checks for the fault-free phases.
internal sealed partial class DiscoveryWorld
{
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan OneChangeBound = TimeSpan.FromSeconds(2);

    private (TimeSpan At, long Messages, long Bytes) _trafficMark;

    /// <summary>Waits until the entries of stopped nodes must have expired, then checks that no catalog lists them.</summary>
    private async Task CheckStoppedNodesExpireAsync()
    {
        while (_nodes.Exists(node => node is { ShouldRun: false, StoppedAt: not null } && !_facts.MustHaveExpired(node)))
            await DelayAsync(TimeSpan.FromSeconds(1)).ConfigureAwait(false);
        foreach (var node in Live)
        {
            foreach (var dead in _nodes.Where(_facts.MustHaveExpired))
            {
                if (node.State!.SignedEntries.ContainsKey(dead.Id)) // all live nodes have started and converged
                    _facts.Fail("DI-1", $"n{node.Index} still lists n{dead.Index}, which ended at {dead.StoppedAt}");
            }
        }
    }

    /// <summary>Checks that every node has gossip neighbors and a recent keep-alive from every peer.</summary>
    private void CheckFresh()
    {
        var options = _plan.Discovery;
        var oldest = (options.AnnounceInterval * (1 + options.AnnounceJitter)) + OneChangeBound + _plan.MixedNetworkSlack;
        foreach (var node in Live)
        {
            var driver = node.Process!.Discovery.Driver; // all nodes have converged
            if (driver.Neighbors.Count == 0 && Live.Skip(1).Any())
                _facts.Fail("GO-4", $"n{node.Index} has no neighbor; {_plan}");
            foreach (var subject in Live.Where(subject => subject != node))
            {
                // The age is measured on the signer's clock.
                var age = subject.Clock.GetUtcNow().ToUnixTimeMilliseconds() - driver.State.SignedEntries[subject.Id].Version.Update;
                if (age > (long)oldest.TotalMilliseconds)
                    _facts.Fail("GO-1", $"n{node.Index} has heard nothing of n{subject.Index} for {age} ms; {_plan}");
            }
        }
    }

    /// <summary>Measures the traffic of an idle network, which sends only keep-alives.</summary>
    private async Task MeasureQuietAsync(string what)
    {
        var duration = TimeSpan.FromSeconds(_plan.NodeCount > 100 ? 3 : 30);
        await DelayAsync(duration).ConfigureAwait(false);
        var perNode = NoteTraffic(what);
        // Each keep-alive reaches each node once, plus the overhead of the broadcast tree, so traffic per node must be linear in the node
        // count.
        var keepAlives = (_plan.NodeCount - 1) / _plan.Discovery.AnnounceInterval.TotalSeconds;
        var bound = (MessagesPerKeepAlive * keepAlives) + OverheadMessages;
        if (perNode > bound && !_plan.IsMixed)
        {
            _facts.Fail("RE-3", string.Create(
                CultureInfo.InvariantCulture, $"{perNode:f1} messages per node and second while nothing happens, at most {bound:f1} expected; {_plan}"));
        }
    }

    private const double MessagesPerKeepAlive = 6;
    private const double OverheadMessages = 20;

    /// <returns>Messages per node and second since the last mark.</returns>
    private double NoteTraffic(string what)
    {
        (var at, var messages, var bytes) = (Scheduler.Now, _transports.SentMessages, _transports.SentBytes);
        var share = Live.Count() * (at - _trafficMark.At).TotalSeconds;
        var perNode = share > 0 ? (messages - _trafficMark.Messages) / share : 0;
        Notes.Add(string.Create(
            CultureInfo.InvariantCulture,
            $"{what}: {perNode:f1} messages and {(bytes - _trafficMark.Bytes) / Math.Max(share, 0.001) / 1000:f1} kB per node and second"));
        _trafficMark = (at, messages, bytes);
        return perNode;
    }

    private async Task ChangeOneAsync()
    {
        var node = RandomLiveNode();
        node.Process!.Discovery.AddTags(Tag.From("changed")); // the node is live and has converged
        await DelayAsync(TimeSpan.FromMilliseconds(6)).ConfigureAwait(false); // the window in which changes are batched
        await MeasureAsync("one changes", OneChangeBound).ConfigureAwait(false);
    }

    private async Task StopOneAsync()
    {
        if (Live.Skip(2).FirstOrDefault() is null)
            return;
        var node = RandomLiveNode();
        Stop(node);
        var begin = Scheduler.Now;
        while (Live.FirstOrDefault(other => other.State!.SignedEntries.ContainsKey(node.Id)) is { } other) // all are running
        {
            if (Scheduler.Now - begin > OneChangeBound + _plan.MixedNetworkSlack)
                throw new InvariantViolationException("DI-1", $"n{other.Index} has not heard after {OneChangeBound} that n{node.Index} left; {_plan}");
            await DelayAsync(PollInterval).ConfigureAwait(false);
        }
        NoteTime("one leaves", Scheduler.Now - begin);
    }

    private async Task JoinOneAsync()
    {
        SimulatedNode? node = _nodes.Find(node => !node.ShouldRun && _plan.BootstrapOf[node.Index].Any(peer => _nodes[peer].ShouldRun));
        if (node is null)
            return;
        await node.WhenFreeAsync().ConfigureAwait(false);
        _tasks.Add(StartAsync(node));
        await MeasureAsync("one joins", _plan.JoinBound).ConfigureAwait(false);
    }

    private async Task MeasureAsync(string what, TimeSpan bound) => NoteTime(what, await ConvergeAsync("D1", bound).ConfigureAwait(false));

    private void NoteTime(string what, TimeSpan took) =>
        Notes.Add(string.Create(CultureInfo.InvariantCulture, $"{what}: {took.TotalSeconds:f2} s"));

    private SimulatedNode RandomLiveNode()
    {
        var live = Live.ToList();
        return live[_random.Stream("choice").NextBelow(live.Count)];
    }

    /// <summary>Checks that each node's events match its catalog.</summary>
    private void CheckEvents()
    {
        foreach (var node in Live.Where(static node => node.Observer is not null))
        {
            var held = node.Process!.Discovery.Catalog.Peers.Select(static peer => peer.Id); // it has an observer
            if (!held.SequenceEqual(node.Observer!.Known.Order()))
                _facts.Fail("DI-6", $"n{node.Index} holds other peers than its events tell of");
        }
    }
}
