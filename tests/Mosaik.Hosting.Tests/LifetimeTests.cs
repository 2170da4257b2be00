using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Mosaik.Groups;

namespace Mosaik.Hosting.Tests;

/// <summary>A node starts and stops with its host.</summary>
public sealed class LifetimeTests
{
    private const string Key = "Groups:counter:Key=" + Hosts.GroupKey;

    [Theory]
    [InlineData(false, HealthStatus.Healthy, "No relay is connected.")]
    [InlineData(true, HealthStatus.Unhealthy, "The node has no address at which other nodes can reach it. No relay is connected.")]
    public async Task The_start_waits_for_no_relay_and_readiness_says_so(bool isRelayOnly, HealthStatus status, string description)
    {
        using var mute = new TcpListener(IPAddress.Loopback, 0);
        mute.Start();
        var frozenClock = new FakeTimeProvider(DateTimeOffset.UtcNow); // no timeout can expire
        using var host = Hosts.Build(
            s => s.AddMosaik("shop", o => Hosts.FastShutdown(o) with { TimeProvider = frozenClock }),
            [$"Relays=http://{mute.LocalEndpoint}", .. isRelayOnly ? (string[])["RelayOnly=on", "Listen="] : []]);
        await host.StartAsync().WaitAsync(BusyMachine.Timeout);

        var ready = (await Hosts.CheckAsync(host, "ready")).Entries["mosaik-ready"];
        Assert.Equal((status, description), (ready.Status, ready.Description));
        var end = Hosts.StopAsync(host);
        while (await Task.WhenAny(end, Task.Delay(10)) != end)
            frozenClock.Advance(TimeSpan.FromSeconds(1));
        await end;
    }

    [Fact]
    public async Task A_failed_node_ends_its_host_with_exit_code_1_instead_of_an_exception()
    {
        using var host = Hosts.Build(static s => s.AddMosaik("shop", Hosts.FastShutdown));
        await host.StartAsync();
        host.Services.GetRequiredService<Network>().Local.Endpoint.Abort();
        await host.WaitForShutdownAsync().WaitAsync(BusyMachine.Timeout);
        Assert.Equal(1, Environment.ExitCode);
    }

    [Fact]
    public async Task A_host_that_is_stopped_while_it_starts_does_not_throw()
    {
        IHost? host = null;
        host = Hosts.Build(s => s.AddMosaik("shop", options =>
        {
            host!.Services.GetRequiredService<IHostApplicationLifetime>().StopApplication(); // as SIGTERM does
            return Hosts.FastShutdown(options);
        }).AddMap<string, int>("stock"));
        Task? network = null;
        host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopped.Register(
            () => network = host.Services.GetRequiredService<Network>().Completion);

        await host.RunAsync().WaitAsync(BusyMachine.Timeout);
        Assert.True(network?.IsCompletedSuccessfully);
    }

    [Fact]
    public async Task Services_write_until_they_have_stopped_and_then_the_node_has_left()
    {
        var sums = new List<int>();
        using var host = Hosts.Build(
            s =>
            {
                s.AddHostedService(p => new Scripted(async (step, token) =>
                {
                    if (step.StartsWith("stop", StringComparison.Ordinal))
                        sums.Add((await p.GetRequiredService<Group<int, Unit, int, int>>().ExecuteAsync(1, token)).Reply);
                }));
                s.AddMosaik("shop").AddGroup("counter", static _ => new Counter(), Hosts.FastElection);
            },
            Key);
        await host.StartAsync();
        await host.Services.GetRequiredService<Group<int, Unit, int, int>>().When.Online();
        await host.StopAsync();

        Assert.Equal([1, 2, 3], sums);
        Assert.True(host.Services.GetRequiredService<Network>().Completion.IsCompletedSuccessfully);
        Assert.Equal(HealthStatus.Unhealthy, (await Hosts.CheckAsync(host, "live")).Status);
    }

    [Fact]
    public async Task The_node_leaves_within_the_timeout_even_if_a_service_does_not_stop()
    {
        var (time, lines) = (new FakeTimeProvider(), new CapturedLog());
        TaskCompletionSource hangs = new(), resume = new();
        using var host = Hosts.Build(s =>
        {
            s.AddSingleton<TimeProvider>(time).AddSingleton<ILoggerProvider>(lines);
            s.Configure<HostOptions>(static o => o.ShutdownTimeout = BusyMachine.Timeout);
            s.AddHostedService(_ => new Scripted((step, _) => step == "stop" && hangs.TrySetResult() ? resume.Task : Task.CompletedTask));
            s.AddMosaik("shop", Hosts.FastShutdown);
        });
        await host.StartAsync();
        var network = host.Services.GetRequiredService<Network>();
        var stopped = host.StopAsync();
        await hangs.Task;

        time.Advance(BusyMachine.Timeout - TimeSpan.FromSeconds(3));
        Assert.True(network.Local.IsOnline);
        time.Advance(TimeSpan.FromSeconds(1));
        await network.Completion.WaitAsync(BusyMachine.Timeout);
        Assert.Contains("The node leaves the network now", Assert.Single(lines.Warnings), StringComparison.Ordinal);
        resume.SetResult();
        await stopped;
    }

    [Fact, Slow]
    public async Task A_quorum_hold_outlasts_the_shutdown_timeout_of_the_host()
    {
        var (lines, timedOut) = (new CapturedLog(), new TaskCompletionSource());
        using var first = Build();
        await first.StartAsync();
        using IHost second = Build("Peers=" + Hosts.AddressOf(first)), third = Build("Peers=" + Hosts.AddressOf(first));
        await Task.WhenAll(second.StartAsync(), third.StartAsync());
        foreach (var host in (IHost[])[first, second, third])
        {
            await GroupOf(host).When.RosterComplete();
            await GroupOf(host).ExecuteAsync(1);
        }

        await third.StopAsync();
        timedOut = new();
        var stopped = second.StopAsync();
        await lines.UntilAsync("this voter delays its shutdown");
        await timedOut.Task.WaitAsync(BusyMachine.Timeout);
        Assert.Equal(4, (await GroupOf(first).ExecuteAsync(1)).Reply);
        Assert.False(stopped.IsCompleted);
        await Task.WhenAll(first.StopAsync(), stopped).WaitAsync(BusyMachine.Timeout);

        static Group<int, Unit, int, int> GroupOf(IHost host) => host.Services.GetRequiredService<Group<int, Unit, int, int>>();

        IHost Build(params string[] settings) => Hosts.Build(
            s =>
            {
                s.AddSingleton<ILoggerProvider>(lines).Configure<HostOptions>(static o => o.ShutdownTimeout = TimeSpan.FromSeconds(2));
                s.AddMosaik("shop", Hosts.FastShutdown).AddGroup("counter", static _ => new Counter(), static o => o with { RepeatableCalls = true });
                s.AddHostedService(_ => new Scripted((step, token) =>
                {
                    if (step == "stop")
                        token.Register(() => timedOut.TrySetResult()); // only a host that is still stopping times out
                    return Task.CompletedTask;
                }));
            },
            [.. settings, Key, "Replicas=3", "QuorumHoldTime=10m", "ElectionTimeout=5s"]);
    }

    [Fact]
    public async Task Leadership_moves_to_another_node_while_slow_services_are_still_stopping()
    {
        var runs = new JobTracker();
        var resume = new TaskCompletionSource();
        var first = Build();
        await first.StartAsync();
        var second = Build("Peers=" + Hosts.AddressOf(first));
        await second.StartAsync();
        foreach (var host in (IHost[])[first, second])
            await GroupOf(host).When.RosterComplete();
        var leader = await runs.RunsInOneAsync();
        var follower = leader == first ? second : first;

        var stopped = Hosts.StopAsync(leader);
        await runs.RunsInAsync(follower).WaitAsync(BusyMachine.Timeout);
        await GroupOf(leader).When.LeaderIs(follower.Services.GetRequiredService<Network>().Local.Id);
        Assert.Equal(4, (await GroupOf(leader).ExecuteOnceAsync(4)).Reply); // it is still a member
        resume.SetResult();
        await stopped;
        await Hosts.StopAsync(follower);

        static Group<int, Unit, int, int> GroupOf(IHost host) => host.Services.GetRequiredService<Group<int, Unit, int, int>>();

        IHost Build(params string[] settings)
        {
            IHost? host = null;
            host = Hosts.Build(
                s =>
                {
                    s.AddSingleton(runs).AddSingleton(_ => new Owner(host!)); // resolved only after the host has started
                    s.Configure<HostOptions>(static o => o.ShutdownTimeout = Timeout.InfiniteTimeSpan);
                    s.AddHostedService(_ => new Scripted((step, _) => step == "stop" ? resume.Task : Task.CompletedTask));
                    s.AddMosaik("shop").AddGroup("counter", static _ => new Counter(), static o => o with { RepeatableCalls = true })
                        .AddLeaderOnly<Job>("counter");
                },
                [.. settings, Key, "Groups:counter:Safety=Majority:2"]);
            return host;
        }
    }
}
