using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace Mosaik.Hosting.Tests;

/// <summary>Readiness during an outage that affects all replicas alike.</summary>
public sealed class SharedOutageTests : ClusterHosts
{
    [Fact, Slow]
    public async Task The_last_replica_of_a_cluster_stays_in_service_after_the_other_voter_has_left()
    {
        using var first = await StartReplicaAsync("DataDirectory=first");
        using var second = await StartReplicaAsync("DataDirectory=second", "Peers=" + Hosts.AddressOf(first));
        var network = Get<Network>(first);
        await BusyMachine.UntilAsync(() => network.Groups.Drivers[0].Status.Current.HasSettled);
        await Hosts.StopAsync(second);
        await BusyMachine.UntilAsync(() => network.Groups.Drivers[0].Status.Current.Core.QuorumStatus.LacksQuorum && network.CheckReadiness().IsOutageShared);
        Assert.Equal(HealthStatus.Degraded, (await Hosts.CheckAsync(first, "ready")).Status);
        await Hosts.StopAsync(first);

        Task<IHost> StartReplicaAsync(params string[] settings) => StartAsync(
            Environments.Production,
            static builder => builder.AddMosaikCluster("shop").AddMap<int, int>("stock"),
            ["Listen=127.0.0.1:0", "Replicas=2", "Allow=OpenNetwork,NoPeers,TemporaryDirectory", .. settings]);
    }
}
