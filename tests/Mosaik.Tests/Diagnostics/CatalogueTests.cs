using System.Diagnostics.Metrics;
using System.Text.Json;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Groups;
using Mosaik.Simulation.Backups;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Testing;
using Mosaik.Tests.Collections;
using Mosaik.Tests.Groups;

namespace Mosaik.Tests.Diagnostics;

/// <summary>The metrics table in the manual lists exactly the metrics that a node records, with their kinds, units and labels.</summary>
public sealed class CatalogueTests : IDisposable
{
    private readonly CollectionWorld _world = new(seed: 78);

    public void Dispose() => _world.Dispose();

    [Fact]
    public void The_manual_lists_what_is_recorded() => _world.Run(async () =>
    {
        using var factory = new OneMeter();
        var made = new SortedDictionary<string, string>(StringComparer.Ordinal);
        var labels = new SortedDictionary<string, string>(StringComparer.Ordinal);
        using var listener = new MeterListener
        {
            InstrumentPublished = (instrument, self) =>
            {
                if (!ReferenceEquals(instrument.Meter, factory.Meter))
                    return;
                made[instrument.Name] = KindOf(instrument);
                self.EnableMeasurementEvents(instrument);
            },
        };
        listener.SetMeasurementEventCallback<long>((instrument, _, tags, _) => labels[instrument.Name] = LabelsOf(tags));
        listener.SetMeasurementEventCallback<double>((instrument, _, tags, _) => labels[instrument.Name] = LabelsOf(tags));
        listener.Start();

        var disk = new DiskOverrides { Disk = new FakeDisk(new SimulationRandom(1)).Root, Latency = () => _world.Nodes.DelayAsync(0.002) };
        using var store = new SimulatedStore(_world.Nodes.Time, new SimulationRandom(1));
        var node = await _world.Nodes.Discovery.StartAsync(configure: options =>
            options with { ReportsHealth = true, MeterFactory = factory, Disk = disk, Backup = "s3://bucket", AdjustBackup = backup => backup with { StoreFactory = _ => store } });
        var other = await _world.Nodes.StartAsync();
        var producer = node.Streams.Produce<string>("words");
        other.Streams.Consume<string>("words");
        _ = other.Streams.ProcessAsync<string>("words", static (_, _) => Task.CompletedTask, new() { Name = "counters" });
        node.Streams.Consume<int>("numbers");
        var group = GroupWorld.Join(node);
        CollectionReader[] collections =
        [
            node.Collections.Map<int, int>("c"), node.Collections.Set<int>("c"), node.Collections.Vec<int>("c"),
            node.Collections.Register<int>("c"), node.Collections.Cell<int>("c"), node.Collections.Once<int>("c"),
            node.Collections.PriorityQueue<int, int, int>("c"), node.Collections.Table<int, int>("t", new() { Safety = Mosaik.Groups.Safety.Majority(1) }),
            node.Collections.Database("d", static schema => new OneTable(schema), new() { Safety = Safety.Majority(1) }).Rows,
        ];
        node.Collections.Cache<int, int>("c").Set(1, 1);
        await _world.Nodes.DiscoverAsync(node, other);
        await _world.OnlineAsync(collections);
        await _world.Nodes.WithinAsync(producer.When.Online().WaitAsync(), 60);
        await producer.WriteAsync("one");
        await ((Map<int, int>)collections[0]).SetAsync(1, 1);
        await group.ExecuteAsync(GroupWorld.Increment(1));
        var jobs = node.Jobs.WorkQueue<int>("jobs", new() { Safety = Safety.Majority(1), WriteTimeout = TimeSpan.FromMinutes(1) });
        _ = jobs.ProcessAsync(static (_, _) => Task.CompletedTask);
        await jobs.EnqueueAsync(1);
        node.Functions.Serve(Functions.FunctionWorld.Sleep, static (_, _) => "");
        await node.Functions.Caller(Functions.FunctionWorld.Sleep).CallAsync(0);
        await _world.Nodes.DelayAsync(2);

        var listed = MetricTable.Read();
        Assert.True(listed.Remove("mosaik.signalr.unconfirmed")); // another package records it, which HubFailureTests checks
        Assert.Equal(made.Select(static m => $"{m.Key}: {m.Value}"), listed.Select(static m => $"{m.Key}: {m.Value.Kind}"));
        Assert.True(labels.Count > 25, $"only {labels.Count} were recorded");
        Assert.Equal(
            labels.Select(static m => $"{m.Key}: {m.Value}"), labels.Select(m => $"{m.Key}: {listed[m.Key].Labels}"));
    });

    [Fact]
    public void Durations_ask_for_buckets_of_seconds()
    {
        using var factory = new OneMeter();
        var found = new List<Histogram<double>>();
        using var listener = new MeterListener
        {
            InstrumentPublished = (instrument, _) =>
            {
                if (ReferenceEquals(instrument.Meter, factory.Meter) && instrument is Histogram<double> histogram)
                    found.Add(histogram);
            },
        };
        listener.Start();
        _ = new CollectionMetrics(factory.Meter, NullLogger.Instance, default, default, "map");
        Assert.Contains(0.1, Assert.Single(found).Advice?.HistogramBucketBoundaries ?? []);
    }

    [Fact]
    public void The_dashboard_asks_for_what_is_recorded()
    {
        var listed = MetricTable.Read().ToDictionary(static m => m.Key.Replace('.', '_'), static m => m.Value);
        using var dashboard = JsonDocument.Parse(File.ReadAllBytes(Repository.PathOf("docs", "grafana.json")));
        var queries = dashboard.RootElement.GetProperty("panels").EnumerateArray()
            .Where(static p => p.TryGetProperty("targets", out _))
            .SelectMany(static p => p.GetProperty("targets").EnumerateArray())
            .Select(static t => (Query: t.GetProperty("expr").GetString()!, Legend: t.GetProperty("legendFormat").GetString()!)) // every target has both
            .ToArray();
        Assert.True(queries.Length > 20, $"only {queries.Length} queries were found");
        foreach (var (query, legend) in queries)
        {
            var names = Regex.Matches(query, @"(mosaik_[a-z_]+?)(_bucket|_count)?\{").Select(static m => m.Groups[1].Value).ToArray();
            Assert.NotEmpty(names);
            Assert.All(names, name => Assert.Contains(name, listed));

            // A legend may use only the metric's labels, those that the reference lists once for all metrics, and "instance", which every collector adds.
            var labels = names.SelectMany(name => listed[name].Labels.Split(", ")).Append("instance").ToList();
            if (labels.Contains("group") || labels.Contains("stream"))
                labels.Add("name");
            if (query.Contains("_bucket", StringComparison.Ordinal))
                labels.Add("le");
            Assert.All(Regex.Matches(legend, "{{([a-z]+)}}").Select(static m => m.Groups[1].Value), label => Assert.Contains(label, labels));
            Assert.All(
                Regex.Matches(query, @"\b(?:by|on) \(([a-z, ]+)\)").SelectMany(static m => m.Groups[1].Value.Split(", ")),
                label => Assert.Contains(label, labels));
        }
    }

    [Fact]
    public void The_alert_rules_use_what_is_recorded()
    {
        var listed = MetricTable.Read().Keys.Select(static name => name.Replace('.', '_')).ToHashSet();
        var used = Regex.Matches(File.ReadAllText(Repository.PathOf("docs", "alerts.yaml")), @"(mosaik_[a-z_]+?)(_bucket)?\b")
            .Select(static m => m.Groups[1].Value).ToArray();
        Assert.True(used.Length > 7, $"only {used.Length} names were found");
        Assert.All(used, name => Assert.Contains(name, listed));
    }

    private static string KindOf(Instrument instrument)
    {
        var kind = instrument switch
        {
            Counter<long> => "counter",
            UpDownCounter<long> => "up-down counter",
            Gauge<long> => "gauge",
            Histogram<double> => "histogram",
            _ => instrument.GetType().Name,
        };
        return instrument.Unit is null ? kind : $"{kind} ({instrument.Unit})";
    }

    /// <summary>
    /// Omits the common labels. The manual states only once that every metric with a group or stream label also has a name label.
    /// </summary>
    private static string LabelsOf(ReadOnlySpan<KeyValuePair<string, object?>> tags)
    {
        var keys = tags.ToArray().Select(static t => t.Key).ToArray();
        var own = keys.Where(static k => k is not ("network" or "name" or "messaging.system" or "messaging.destination.name" or "messaging.operation.name" or "messaging.operation.type")).Order(StringComparer.Ordinal);
        return string.Join(", ", own) + (keys.Any(static k => k is "group" or "stream") == keys.Contains("name") ? "" : ", and the name is wrong");
    }

    private sealed class OneTable(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, int> Rows { get; } = schema.Table<int, int>("rows");
    }
}

/// <summary>A meter factory that isolates one test's instruments.</summary>
internal sealed class OneMeter : IMeterFactory
{
    public Meter Meter { get; } = new("Mosaik");

    public Meter Create(MeterOptions options) => Meter;

    public void Dispose() => Meter.Dispose();
}

/// <summary>The table of metrics in <c>docs/reference/metrics.md</c>.</summary>
internal static class MetricTable
{
    /// <summary>Returns the rows by metric name, except those of the relay server, which is not a node.</summary>
    public static SortedDictionary<string, (string Kind, string Labels)> Read()
    {
        var table = new SortedDictionary<string, (string, string)>(StringComparer.Ordinal);
        foreach (var line in File.ReadLines(Repository.PathOf("docs", "reference", "metrics.md")))
        {
            var cells = line.Split('|', StringSplitOptions.TrimEntries);
            if (cells.Length == 6 && cells[1].Split('.')[0] is "`mosaik" or "`messaging" && !cells[1].StartsWith("`mosaik.relay.", StringComparison.Ordinal))
                table.Add(cells[1].Trim('`'), (cells[2], cells[3].Replace("`", "", StringComparison.Ordinal)));
        }

        return table;
    }
}
