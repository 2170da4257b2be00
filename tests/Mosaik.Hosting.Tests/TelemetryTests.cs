using System.Collections.Concurrent;
using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Groups;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

namespace Mosaik.Hosting.Tests;

/// <summary>A host with OpenTelemetry gets metrics and spans by one call each.</summary>
public sealed class TelemetryTests
{
    [Fact]
    public async Task Metrics_and_spans_of_the_hosts_node_are_exported()
    {
        var metrics = new ConcurrentQueue<string>();
        var spans = new Collected();
        using var host = Hosts.Build(
            services =>
            {
                services.AddMosaik("shop").AddGroup("counter", static _ => new Counter());
                services.AddOpenTelemetry()
                    .WithMetrics(m => m.AddMosaikInstrumentation().AddInMemoryExporter(new Names(metrics)))
                    .WithTracing(t => t.AddMosaikInstrumentation().AddInMemoryExporter(spans));
            },
            "Groups:counter:Key=" + Hosts.GroupKey);
        await host.StartAsync(TestContext.Current.CancellationToken);
        var group = host.Services.GetRequiredService<Group<int, Unit, int, int>>();
        await group.When.Online().WaitAsync(TestContext.Current.CancellationToken);
        await group.ExecuteAsync(5, TestContext.Current.CancellationToken);
        host.Services.GetRequiredService<MeterProvider>().ForceFlush();
        host.Services.GetRequiredService<TracerProvider>().ForceFlush();
        Assert.Contains("mosaik.groups.raft.committed", metrics);
        Assert.Contains(spans.Names, static name => name == "execute Counter");
        await Hosts.StopAsync(host);
    }

    /// <summary>The exporter adds from one thread while the test reads.</summary>
    private sealed class Collected : Collection<Activity>
    {
        public ConcurrentQueue<string> Names { get; } = new();

        protected override void OnAdded(Activity item) => Names.Enqueue(item.OperationName);
    }

    private sealed class Names(ConcurrentQueue<string> names) : Collection<MetricSnapshot>
    {
        protected override void OnAdded(MetricSnapshot item) => names.Enqueue(item.Name);
    }

    /// <summary>Passes each added item to a callback instead of storing it.</summary>
    private abstract class Collection<T> : System.Collections.ObjectModel.Collection<T>
    {
        protected abstract void OnAdded(T item);

        protected override void InsertItem(int index, T item) => OnAdded(item);
    }
}
