using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Mosaik.Streams;
using Mosaik.Streams.Protocol.Sharing;
using Mosaik.Tests.Diagnostics;
using static Mosaik.Tests.Streams.Sharing.SharingWorld;

namespace Mosaik.Tests.Streams.Sharing;

/// <summary>The spans and metrics of shared subscriptions.</summary>
public sealed class SharingTelemetryTests : IDisposable
{
    private readonly SharingWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Each_attempt_continues_its_writers_trace_also_if_the_write_has_waited() => _world.Run(async () =>
    {
        using var source = new ActivitySource("Mosaik.Tests.Writers");
        using var listener = new ActivityListener
        {
            ShouldListenTo = other => other == source || other.Name == "Mosaik",
            Sample = static (ref _) => ActivitySamplingResult.AllData,
        };
        ActivitySource.AddActivityListener(listener);
        await _world.ProduceAsync();
        var (traces, spans) = (new List<ActivityTraceId>(), new List<Activity?>());
        Task[] writes = [WriteAsync(), WriteAsync()];
        await _world.JoinAsync(Keyed with { MaxAttempts = 2 }, (_, _) =>
        {
            spans.Add(Activity.Current);
            return spans.Count == 1 ? throw new IOException("down") : Task.CompletedTask;
        });
        await Task.WhenAll(writes);
        await _world.Producer.FlushAsync();

        Assert.Equal([traces[0], traces[0], traces[1]], spans.Select(static span => span?.TraceId));
        Assert.Equal(["System.IO.IOException", null, null], spans.Select(static span => span?.GetTagItem("error.type")));
        Assert.All(spans, static span => Assert.Equal(
            ("process readings", ActivityKind.Consumer, "alerts", "acme"),
            (span?.DisplayName, span?.Kind, span?.GetTagItem("messaging.destination.subscription.name"), span?.GetBaggageItem("tenant"))));

        async Task WriteAsync()
        {
            using var request = source.StartActivity("request")?.AddBaggage("tenant", "acme");
            traces.Add(request?.TraceId ?? default);
            await _world.Producer.WriteAsync(new Reading(1, traces.Count));
        }
    });

    [Theory]
    [InlineData(0, false), InlineData(1, false), InlineData(0, true), InlineData(1, true)]
    public void A_request_of_release_0_3_has_the_version_zero(byte version, bool hasFilter)
    {
        var criteria = hasFilter ? Criteria.Default.WhereAtLeast((Reading r) => r.Number, 1) : Criteria.Default;
        Assert.Equal(version, SharingRequest.Decode(new SharingRequest("alerts", null, 1, 1, criteria) { Version = version }.Encode())?.Version);
    }

    [Fact]
    public void The_backlog_and_its_age_are_measured_also_without_members() => _world.Run(async () =>
    {
        using var meters = new OneMeter();
        var values = new ConcurrentDictionary<string, double>(StringComparer.Ordinal);
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, self) =>
        {
            if (instrument.Meter == meters.Meter)
                self.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((instrument, value, _, _) => values[instrument.Name] = value);
        listener.SetMeasurementEventCallback<double>((instrument, value, _, _) => values[instrument.Name] = value);
        listener.Start();
        var node = await _world.World.StartAsync("plant", new NetworkOptions { MeterFactory = meters });
        var producer = node.Streams.Produce<Reading>(Readings);
        var member = await _world.JoinAsync();
        _world.World.Kill(member.Node);
        for (var i = 0; i < 7; i++)
            await producer.WriteAsync(new Reading(i, i));
        await _world.DelayAsync(20.5);
        Assert.Equal((7, 20, 0), Read());

        await _world.JoinAsync(node: node, work: (_, _) => _world.DelayAsync(0.25));
        await _world.DelayAsync(2);
        Assert.Equal((0, 0, 1), Read());
        Assert.Equal(0.25, values["messaging.process.duration"], tolerance: 0.01);

        (double, double, double) Read() =>
            (values["mosaik.streams.shared.backlog"], values["mosaik.streams.shared.oldest.age"], values["mosaik.streams.shared.members"]);
    });
}
