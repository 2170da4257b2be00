using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Mosaik.Hosting.Tests;
using Mosaik.Integrations.Tests.Processes;
using Mosaik.Networking;
using Mosaik.Orleans;
using Mosaik.Orleans.Driver;
using Orleans;
using Orleans.Hosting;
using Orleans.Messaging;
using Orleans.Runtime;

namespace Mosaik.Integrations.Tests.Silos;

/// <summary>Real silos and a real client on loopback.</summary>
public sealed class SiloTests : IDisposable
{
    private readonly CapturedLog _log = new();
    private readonly List<Socket> _ports = [];

    public void Dispose()
    {
        _ports.ForEach(static port => port.Dispose());
        _log.Dispose();
    }

    [Fact, Slow]
    public async Task Silos_form_a_cluster_serve_a_client_replace_one_silo_and_stop_together()
    {
        List<IHost> silos = [Silo("")];
        var peer = Hosts.AddressOf(silos[0]);
        silos.AddRange(Silo(peer), Silo(peer));
        await Task.WhenAll(silos.Select(static silo => silo.StartAsync())).WaitAsync(BusyMachine.Timeout);
        var client = Build(static services => services.AddOrleansClient(static client => client.UseMosaikClustering()), peer);
        await client.StartAsync().WaitAsync(BusyMachine.Timeout);
        await UntilAsync(silos[0], active: 3, dead: 0);
        var known = await client.Services.GetRequiredService<IClusterClient>().GetGrain<IManagementGrain>(0).GetDetailedHosts(onlyActive: true);
        Assert.Equal(silos.Select(AddressOf).Order(), known.Select(static silo => silo.SiloAddress).Order());
        await Hosts.StopAsync(client);

        await Hosts.StopAsync(silos[0]);
        silos[0] = Silo(Hosts.AddressOf(silos[1]));
        await silos[0].StartAsync().WaitAsync(BusyMachine.Timeout);
        await silos[0].Services.GetRequiredService<MembershipGroup>().When.RosterComplete().WaitAsync(BusyMachine.Timeout);
        await UntilAsync(silos[2], active: 3, dead: 1);

        // The slowest silo still has a quorum to record its Dead status.
        await Task.WhenAll(silos.Select(Hosts.StopAsync)).WaitAsync(BusyMachine.Timeout);
        var failures = _log.Warnings.Where(static line => line.Contains("updating status", StringComparison.Ordinal)).ToList();
        Assert.True(failures is [], $"{string.Join(" | ", failures)}. All warnings, newest first: {string.Join(" | ", _log.Warnings.Reverse())}".ReplaceLineEndings(" "));
    }

    [Fact, Slow]
    public async Task Reminders_start_when_their_table_gets_a_quorum_and_a_silo_stops_without_one()
    {
        var (rolledBack, silo) = (WithReminders(""), WithReminders(""));
        await Task.WhenAll(rolledBack.StartAsync(), silo.StartAsync()).WaitAsync(BusyMachine.Timeout);
        var (table, grain) = (silo.Services.GetRequiredService<IReminderTable>(), GrainId.Create("cart", "ann"));
        var range = table.ReadRows(0, 0, CancellationToken.None);
        for (var timeouts = 0; timeouts < 2; timeouts++)
            await Assert.ThrowsAsync<OrleansException>(() => table.ReadRows(grain, CancellationToken.None));
        await Hosts.StopAsync(rolledBack).WaitAsync(BusyMachine.Timeout);

        IHost[] others = [WithReminders(Hosts.AddressOf(silo)), WithReminders(Hosts.AddressOf(silo))];
        Array.ForEach(others, static other => other.Services.GetRequiredService<IReminderTable>());
        Assert.Empty((await range.WaitAsync(BusyMachine.Timeout)).Reminders);
        await Hosts.StopAsync(silo).WaitAsync(BusyMachine.Timeout);
        await Task.WhenAll(others.Select(static other => ((IAsyncDisposable)other).DisposeAsync().AsTask()));

        IHost WithReminders(string peer) => Build(
            services => services.AddOrleans(silo => silo.UseLocalhostClustering(ReservePort(), ReservePort())
                .UseMosaikReminders(static options => (options.IsStored, options.Timeout) = (false, TimeSpan.FromSeconds(1)))),
            peer);
    }

    [Fact, Slow]
    public async Task A_client_that_starts_before_the_silos_waits_for_them()
    {
        var client = Build(
            static services => services.AddOrleansClient(static client => client.UseMosaikClustering(static options => options.Timeout = TimeSpan.FromSeconds(0.5))),
            "");
        var starting = client.StartAsync();
        Assert.Empty(await client.Services.GetRequiredService<IGatewayListProvider>().GetGateways());
        Assert.False(client.Services.GetRequiredService<Network>().CheckReadiness().IsReady);

        IHost[] silos = [.. Enumerable.Range(0, 3).Select(_ => Silo(Hosts.AddressOf(client)))];
        await Task.WhenAll([starting, .. silos.Select(static silo => silo.StartAsync())]).WaitAsync(BusyMachine.Timeout);
        Assert.NotEmpty(await client.Services.GetRequiredService<IClusterClient>().GetGrain<IManagementGrain>(0).GetHosts(onlyActive: true));
        await Hosts.StopAsync(client);
        await Task.WhenAll(silos.Select(Hosts.StopAsync)).WaitAsync(BusyMachine.Timeout);
    }

    [Theory]
    [InlineData("Timeout", "00:00:42", null)]
    [InlineData("Timeout", "42s", null)]
    [InlineData("Timeout", "soon", "Orleans:Clustering:Timeout")]
    [InlineData("Timeuot", "00:00:42", "Orleans:Clustering:Timeuot")]
    public void The_provider_is_selected_by_name(string key, string value, string? error)
    {
        Action<HostApplicationBuilder>[] kinds = [static b => b.UseOrleans(), static b => b.UseOrleansClient()];
        foreach (var use in kinds)
        {
            var builder = Host.CreateEmptyApplicationBuilder(new() { Args = ["Orleans:Clustering:ProviderType=Mosaik", $"Orleans:Clustering:{key}={value}"] });
            use(builder);
            Assert.Contains(builder.Services, static service => service.ServiceType == typeof(MembershipGroup));
            using var services = builder.Services.BuildServiceProvider();
            var options = services.GetRequiredService<IOptions<MosaikClusteringOptions>>();
            if (error is null)
                Assert.Equal(TimeSpan.FromSeconds(42), options.Value.Timeout);
            else
                Assert.Contains(error, Assert.Throws<MosaikConfigurationException>(() => options.Value).Message);
        }
    }

    private static SiloAddress AddressOf(IHost silo) => silo.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;

    private static async Task UntilAsync(IHost silo, int active, int dead)
    {
        using var patience = new CancellationTokenSource(BusyMachine.Timeout);
        await foreach (var snapshot in silo.Services.GetRequiredService<IClusterMembershipService>().MembershipUpdates.WithCancellation(patience.Token))
        {
            var members = snapshot.Members.Values.ToList();
            if (members.Count(static m => m.Status == SiloStatus.Active) == active && members.Count(static m => m.Status == SiloStatus.Dead) == dead)
                return;
        }

        Assert.Fail("The silo has ended.");
    }

    // The host's shutdown timeout limits how long a silo holds the quorum, and Orleans's random backoff after write conflicts can exceed the
    // default of 30 s. Half of the test's timeout leaves Orleans the two minutes after which it logs a failed status update.
    private IHost Silo(string peer) => Build(
        services => services.Configure<HostOptions>(static options => options.ShutdownTimeout = BusyMachine.Timeout / 2)
            .AddOrleans(silo => silo.UseMosaikClustering(static options => options.Timeout = BusyMachine.Timeout)
                .ConfigureEndpoints(IPAddress.Loopback, ReservePort(), ReservePort())),
        peer);

    private IHost Build(Action<IServiceCollection> add, string peer) => Hosts.Build(
        services =>
        {
            services.AddSingleton<ILoggerProvider>(_log).AddProtocolNode("shop", Hosts.FastShutdown);
            add(services);
        },
        "Replicas=3",
        $"Peers={peer}");

    private int ReservePort()
    {
        _ports.Add(WebService.ReservePort());
        return Assert.IsType<IPEndPoint>(_ports[^1].LocalEndPoint).Port;
    }
}
