using Mosaik.Functions;
using Mosaik.Testing;
using Mosaik.Tests.Networking;
using static Mosaik.Tests.Functions.FunctionWorld;

namespace Mosaik.Tests.Functions;

/// <summary>Tests how a caller treats handlers that fail, hang or are slow. The handler on its own node is the nearest.</summary>
public sealed class OutlierTests
{
    private static readonly FunctionDefinition<int, string, int> Work = new("work");

    [Theory]
    [InlineData("fails", false), InlineData("fails some", false), InlineData("hangs", false), InlineData("is slow", false)]
    [InlineData("fails", true), InlineData("hangs", true), InlineData("is slow", true)]
    public void The_nearest_handler_loses_its_calls_until_it_recovers(string fault, bool isSickAtFirst)
    {
        var log = new ListLogger();
        Run(
            async w =>
            {
                var (isSick, random) = (isSickAtFirst, new Random(1));
                var caller = await ConnectAsync(w, node => (node == w.Client && isSick ? fault : "") switch
                {
                    "fails" => throw new IOException("No database."),
                    "fails some" when random.Next(2) == 0 => throw new IOException("No database."),
                    "hangs" => 1000,
                    "is slow" => 0.8,
                    _ => 0.02,
                });
                if (!isSickAtFirst)
                    Assert.Equal(1, (await w.OfferAsync(40, 3, number => caller.CallAsync(number))).ShareOf("near"));

                isSick = true;
                var sick = w.OfferAsync(40, 20, number => caller.CallAsync(number));
                await w.DelayAsync(20);
                isSick = false;
                Assert.Equal(1, (await w.OfferAsync(40, 12, number => caller.CallAsync(number))).ShareOf("near", from: 10));
                Assert.InRange((await sick).ShareOf("far", from: 5), fault == "fails some" ? 0.95 : 0.98, 1);
            },
            client: new() { LoggerFactory = log });
        if (fault == "fails")
            Assert.Contains(log.Lines, static line => line.Id == 3510);
    }

    [Theory, InlineData("typed errors"), InlineData("variable durations"), InlineData("short deadlines")]
    public void A_healthy_nearest_handler_keeps_its_calls(string load) => Run(async w =>
    {
        var (random, distantCalls) = (new Random(1), 0);
        var caller = await ConnectAsync(w, node =>
        {
            distantCalls += node == w.Client ? 0 : 1;
            return load == "typed errors" ? throw new FunctionException<int>(1) : load == "short deadlines" ? 0.1 : random.Next(4) == 0 ? 3 : 0.01;
        });
        var impatient = w.Client.Functions.Caller(Work, new() { Timeout = TimeSpan.FromMilliseconds(50) });
        await w.OfferAsync(30, 20, number => (load == "short deadlines" && number > 10 && number % 2 == 0 ? impatient : caller).CallAsync(number));
        Assert.InRange(distantCalls, 0, 6);
    });

    [Fact]
    public void Quick_typed_errors_do_not_make_another_handler_slow() => Run(async w =>
    {
        var caller = await ConnectAsync(w, node => node == w.Client ? 0.5 : throw new FunctionException<int>(1));
        Assert.InRange((await w.OfferAsync(10, 20, number => caller.CallAsync(number))).ShareOf("near"), 0.95, 1);
    });

    [Theory, InlineData(1), InlineData(3)]
    public void Handlers_that_fail_alike_all_keep_their_calls(int oneIn) => Run(async w =>
    {
        var (random, starts) = (new Random(1), new List<Network>());
        foreach (var node in new[] { w.Client, w.A, w.B })
        {
            node.Functions.Serve(Sleep, async (_, _) =>
            {
                starts.Add(node);
                await w.DelayAsync(0.01);
                return random.Next(oneIn) == 0 ? throw new IOException("No database.") : "";
            });
        }

        var caller = await w.ConnectAsync(3);
        await w.OfferAsync(40, 10, number => caller.CallAsync(number));
        Assert.Equal(3, starts.CountBy(static node => node).Count(static pair => pair.Value > 100));
    });

    [Theory, InlineData(3), InlineData(5), InlineData(20)]
    public void Retries_of_an_invalid_request_eject_no_handler(int retries)
    {
        var log = new ListLogger();
        Run(
            async w =>
            {
                foreach (var node in new[] { w.Client, w.A, w.B })
                {
                    node.Functions.Serve(Sleep, async (milliseconds, _) =>
                    {
                        ArgumentOutOfRangeException.ThrowIfNegative(milliseconds);
                        await w.DelayAsync(milliseconds / 1000.0);
                        return "";
                    });
                }

                var (caller, random) = (await w.ConnectAsync(3), new Random(1));
                var load = w.OfferAsync(36, 30, _ => caller.CallAsync(random.Next(150, 250)));
                while (!load.IsCompleted)
                {
                    await w.DelayAsync(7);
                    for (var i = 0; i < retries; i++)
                        await FailsAsync(caller.CallAsync(-1), CallOutcome.Failed, "has failed");
                }

                Assert.Equal(0, (await load).ShareOf(null));
            },
            client: new() { LoggerFactory = log });
        Assert.DoesNotContain(log.Lines, static line => line.Id == 3510);
    }

    [Fact]
    public void A_handler_that_has_failed_its_share_of_a_burst_gets_one_call_of_the_next() => Run(async w =>
    {
        var failures = 0;
        w.A.Functions.Serve(Sleep, string (_, _) => throw new IOException($"No database for call {++failures}."));
        w.Serve(w.B);
        var caller = await w.ConnectAsync(2);
        for (var burst = 0; burst < 2; burst++)
            await Assert.ThrowsAsync<FunctionException>(() => CallManyAsync(caller, 20, 100));
        Assert.Equal(11, failures);
    });

    [Fact]
    public void A_failing_handler_gets_no_overflow_but_serves_when_it_is_the_last() => Run(async w =>
    {
        var isSick = true;
        w.A.Functions.Serve(Sleep, (_, _) => isSick ? throw new IOException("No database.") : "a");
        var healthy = w.Serve(w.B, new() { MaxConcurrentCalls = 1 });
        var caller = await w.ConnectAsync(2);
        await w.OfferAsync(5, 3, _ => caller.CallAsync(10));
        Assert.Equal(["b"], (await CallManyAsync(caller, 20, 100)).Distinct(StringComparer.Ordinal));
        isSick = false;
        await healthy.DisposeAsync();
        Assert.InRange(await w.MeasureAsync(CallManyAsync(caller, 5, 0)), 0, 0.1);
    });

    [Fact]
    public void The_zone_decides_only_among_equally_loaded_handlers() => Run(
        async w =>
        {
            w.Serve(w.A);
            w.Serve(await w.World.StartAsync("f", new() { Zone = "west" }));
            var caller = await w.ConnectAsync(2);
            Assert.Equal(1, (await w.OfferAsync(8, 5, _ => caller.CallAsync(100))).ShareOf("b"));
            Assert.Equal(60, (await CallManyAsync(caller, 121, 100)).Count(static node => node == "a"));
        },
        client: new() { Zone = "west" },
        handlers: new() { Zone = "east" });

    /// <summary>Starts a near and a far handler, whose calls take the given number of seconds.</summary>
    private static async Task<Caller<int, string>> ConnectAsync(FunctionWorld w, Func<Network, double> getSeconds)
    {
        var latency = TimeSpan.FromMilliseconds(10);
        w.World.Links.Default = new LinkConditions { MinLatency = latency, MaxLatency = latency };
        foreach (var node in new[] { w.Client, w.A })
        {
            node.Functions.Serve(Work, async (_, call) =>
            {
                await w.DelayAsync(getSeconds(node)).WaitAsync(call.CancellationToken);
                return node == w.Client ? "near" : "far";
            });
        }

        var caller = await w.ConnectAsync(2, Work);
        await w.DelayAsync(1);
        return caller;
    }
}
