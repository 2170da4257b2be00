using System.Text;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>
/// A Majority cluster for tests of voter changes. Each core is named by one letter and announces its departure, voter count and zone. A is
/// the first leader.
/// </summary>
internal sealed class VoterCluster
{
    private readonly int _voters;
    private readonly string _disks;

    /// <param name="voters">The names of the initial voters.</param>
    /// <param name="configure">Changes the settings of these members.</param>
    /// <param name="disks">The names of members with a disk.</param>
    public VoterCluster(string voters, Func<string, RaftSettings, RaftSettings>? configure = null, string disks = "")
    {
        (_voters, _disks) = (voters.Length, disks);
        foreach (var name in Names(voters))
            Cluster.Start(name, s => configure?.Invoke(name, Common(name, s)) ?? Common(name, s));
        Cluster.Mesh();
        AvailableScheduleTests.Elect(Cluster, "A");
        Cluster.Settle();
    }

    public RaftCluster Cluster { get; } = new();

    public ClusterNode Leader => Cluster.Leaders.Single();

    /// <summary>The names in the leader's committed voter set.</summary>
    public string VoterSet => string.Concat(Leader.Core.Voters.Select(static m => Encoding.UTF8.GetString(m.PeerId.AsSpan()[..1])));

    public ClusterNode this[string name] => Cluster[name];

    public static IEnumerable<string> Names(string letters) => letters.Select(static letter => letter.ToString());

    public static bool StoresTargetSize(ClusterNode node) => Enumerable.Range(1, (int)node.Log.Last.Index.Value)
        .Any(index => node.Log.TryGet(new LogIndex((ulong)index), out var entry) && ConfigEntry.HasTargetSize(entry.Bytes.Span));

    /// <summary>Starts members, and lets them catch up.</summary>
    public void Join(string names, int desired = 0, string? zone = null)
    {
        foreach (var name in Names(names))
            Cluster.Start(name, s => Common(name, s) with { DesiredVoters = desired, Zone = zone });
        Cluster.Mesh();
        Cluster.Settle();
    }

    public void Announce(string names)
    {
        foreach (var name in Names(names))
            Cluster.Step(Cluster[name], "begins to leave", static n => n.Core.BeginLeaving(n.Now, n.Effects));
    }

    /// <summary>Completes the departure of announced members, as their drivers would. No timer fires.</summary>
    public void Depart(string names)
    {
        foreach (var name in Names(names))
        {
            Cluster.DeliverAll();
            Assert.Equal(DeparturePhase.Final, Cluster[name].Core.Departure);
            Cluster.Step(Cluster[name], "hands over", static n => n.Core.TransferLeadership(n.Now, n.Effects));
            Cluster.DeliverAll();
            Cluster.Crash(name, departs: true);
        }

        Cluster.DeliverAll();
    }

    /// <summary>Stops members gracefully, one after the other.</summary>
    public void Stop(string names)
    {
        foreach (var name in Names(names))
        {
            Announce(name);
            Depart(name);
        }
    }

    /// <summary>A rolling restart with another voter count.</summary>
    public void Restart(string names, int desired)
    {
        foreach (var name in Names(names))
        {
            Announce(name);
            Depart(name);
            Join(name, desired);
        }
    }

    public void AssertWritable()
    {
        var call = Cluster.Execute(Leader.Name, $"x{Leader.Core.LogPosition.Index}");
        Cluster.DeliverAll();
        Assert.True(Leader.Commands.TryGetValue(call, out var done) && done.IsSuccess, Cluster.ToString());
    }

    private RaftSettings Common(string name, RaftSettings settings) =>
        settings with { InitialVoterCount = _voters, IsDurable = _disks.Contains(name, StringComparison.Ordinal) };
}
