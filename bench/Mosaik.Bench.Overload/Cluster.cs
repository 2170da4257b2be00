using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Groups;

namespace Mosaik.Bench.Overload;

/// <summary>Three replicas in this process, without disks, that communicate over loopback.</summary>
internal sealed class Cluster : IAsyncDisposable
{
    public const int Size = 3;

    private readonly List<IHost> _hosts = [];
    private readonly List<Task> _workers = [];
    private readonly CancellationTokenSource _stop = new();

    public async Task StartAsync()
    {
        while (_hosts.Count < Size)
        {
            var builder = Host.CreateEmptyApplicationBuilder(null);
            builder.Logging.AddConsole(static console => console.LogToStandardErrorThreshold = LogLevel.Trace)
                .SetMinimumLevel(LogLevel.None).AddFilter("Mosaik", LogLevel.Warning);
            builder.Services
                .AddMosaik("overload", static options => OpenNode.Configure(options) with { Replicas = Size, BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] })
                .AddRateLimits(TimeSpan.FromSeconds(3), static group => group with { Safety = Safety.Majority(Size) });
            _hosts.Add(builder.Build());
            await _hosts[^1].StartAsync();
        }

        var nodes = Services<Network>();
        await nodes[0].Discovery.DialAsync(nodes.Skip(1).Select(static node => node.Local.Address));
        await WaitUntilReadyAsync();
    }

    public T[] Services<T>()
        where T : notnull => [.. _hosts.Select(static host => host.Services.GetRequiredService<T>())];

    /// <summary>Opens a primitive on every replica. It closes with its node.</summary>
    public async Task<T[]> OpenAsync<T>(Func<Network, T> open)
    {
        T[] handles = [.. Services<Network>().Select(open)];
        await WaitUntilReadyAsync();
        return handles;
    }

    /// <summary>Runs a consumer until the cluster stops.</summary>
    public void Run(Func<CancellationToken, Task> worker) => _workers.Add(worker(_stop.Token));

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAny(Task.WhenAll(_workers));
        await Task.WhenAll(_hosts.Select(static host => host.StopAsync()));
        _hosts.ForEach(static host => host.Dispose());
        _stop.Dispose();
        await Task.WhenAll(_workers.Where(static worker => !worker.IsCanceled));
    }

    private async Task WaitUntilReadyAsync()
    {
        using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        foreach (var health in Services<HealthCheckService>())
        {
            while ((await health.CheckHealthAsync(static check => check.Tags.Contains("ready"), deadline.Token)).Status != HealthStatus.Healthy)
                await Task.Delay(50, deadline.Token);
        }
    }
}
