using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Groups;

namespace Mosaik.Hosting.Tests;

/// <summary>A leader-only service starts with the writes of its predecessor, although the collection is another Raft group.</summary>
public sealed class LeaderDataTests
{
    [Fact]
    public async Task A_service_waits_for_a_collection_that_lags()
    {
        var seen = new TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var first = await StartAsync(static _ => { });
        await GetElection(first).When.IsLeader().WaitAsync(BusyMachine.Timeout);
        await GetInvoices(first).When.Online().WaitAsync(BusyMachine.Timeout);
        await GetInvoices(first).SetAsync("last", 1);
        using var second = await StartAsync(
            mosaik => mosaik.AddLeaderOnly<Issuer>("issuer").Services.AddSingleton(seen),
            $"Peers={Hosts.AddressOf(first)}", "Collections:invoices:Role=Learner", "Groups:issuer:AllowBootstrap=false");
        await UntilAsync(() => second.Services.GetRequiredService<Network>().CheckReadiness().IsReady && GetInvoices(second).Count == 1);

        // The second replica of the map stays online, but applies nothing until the service has either started or asked the map's leader.
        var replica = GetInvoices(second).SharedInstance;
        var (blocked, released) = (new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), new TaskCompletionSource());
        var block = Task.Run(async () => await replica.Group.Loop.RunAsync(() =>
        {
            blocked.SetResult();
            released.Task.Wait(BusyMachine.Timeout);
        }));
        await blocked.Task.WaitAsync(BusyMachine.Timeout);
        await GetInvoices(first).SetAsync("last", 2);
        await UntilAsync(() => GetElection(first).StepDownAsync().AsTask());
        await UntilAsync(() => seen.Task.IsCompleted || replica.ReadBarrier.RoundCount > 0);
        released.SetResult();
        await block;

        Assert.Equal(2, await seen.Task.WaitAsync(BusyMachine.Timeout));
        await Task.WhenAll(first.StopAsync(), second.StopAsync());
    }

    private static Group<Unit, Unit, Unit> GetElection(IHost host) => host.Services.GetRequiredService<Group<Unit, Unit, Unit>>();

    private static Map<string, int> GetInvoices(IHost host) => host.Services.GetRequiredService<Map<string, int>>();

    private static Task UntilAsync(Func<bool> condition) => UntilAsync(() => Task.FromResult(condition()));

    private static async Task UntilAsync(Func<Task<bool>> condition)
    {
        using var deadline = new CancellationTokenSource(BusyMachine.Timeout);
        while (!await condition())
            await Task.Delay(10, deadline.Token);
    }

    // The long election timeout keeps a busy machine from causing a failover.
    private static async Task<IHost> StartAsync(Action<MosaikBuilder> add, params string[] settings)
    {
        var host = Hosts.Build(
            services => add(services.AddMosaik("shop", Hosts.FastShutdown)
                .AddGroup("issuer", static options => options with { ElectionTimeout = TimeSpan.FromSeconds(20) })
                .AddMap<string, int>("invoices")),
            [$"Groups:issuer:Key={Hosts.GroupKey}", "Collections:invoices:Safety=Majority:1", .. settings]);
        await host.StartAsync();
        return host;
    }

    private sealed class Issuer(Map<string, int> invoices, TaskCompletionSource<int> seen) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken)
        {
            seen.TrySetResult(invoices["last"]);
            return Task.CompletedTask;
        }

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
