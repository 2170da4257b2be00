using System.Text;
using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Functions;
using Mosaik.Functions.Protocol;
using Mosaik.Groups;
using Mosaik.Monitoring;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;

namespace Mosaik.Tests.Monitoring;

/// <summary>What the dashboard learns about recent calls, hot keys and the placement of voters.</summary>
public sealed class ActivityTests
{
    private const string HotKey = "ann@example.com";

    private static readonly FunctionDefinition<int, int> Quote = new("quote");
    private static readonly PeerId Peer = SecretKey.FromText("peer").PeerId;

    [Fact]
    public void Every_duration_has_a_bucket_whose_middle_is_close()
    {
        for (var microseconds = 4L; microseconds <= uint.MaxValue; microseconds += 1 + (microseconds / 50))
            Assert.InRange(RecentCalls.GetDuration(RecentCalls.GetBucket(TimeSpan.FromMicroseconds(microseconds))).TotalMicroseconds / microseconds, 0.87, 1.13);
        Assert.Equal((0, RecentCalls.BucketCount - 1), (RecentCalls.GetBucket(TimeSpan.MinValue), RecentCalls.GetBucket(TimeSpan.MaxValue)));
    }

    [Fact]
    public void Calls_are_forgotten_within_a_minute_and_an_error_after_ten()
    {
        var calls = new RecentCalls();
        for (var i = 0; i < 100; i++)
            calls.OnFinished(At(i < 98 ? 0.99 : 0), hasFailed: i == 0, At(1));
        calls.OnError("IOException", At(1));
        Assert.InRange(calls.Read(At(2)).GetPercentile(50).GetValueOrDefault().TotalSeconds, 0.009, 0.011);
        Assert.InRange(calls.Read(At(2)).GetPercentile(99).GetValueOrDefault().TotalSeconds, 0.87, 1.13);

        calls.OnFinished(At(31), hasFailed: false, At(31));
        Assert.Equal([(101L, 1L), (1L, 0L), (0L, 0L)], ((double[])[59, 60, 90]).Select(seconds => calls.Read(At(seconds))).Select(static read => (read.Calls, read.Failed)));
        Assert.Equal((false, true), (calls.Read(At(600)).IsEmpty, calls.Read(At(601)).IsEmpty));

        static TimeSpan At(double seconds) => TimeSpan.FromSeconds(seconds);
    }

    [Fact]
    public void The_sections_follow_those_of_earlier_versions_and_survive_any_corruption()
    {
        var idle = new NodeFigures { Peer = Peer, Uptime = TimeSpan.Zero, Name = "a", Details = new() { Configuration = new(), Host = new("h", IsConfigured: true) } };
        var activity = new CallActivity([(3, 5), (70, 1)], Failed: 1) { LastError = ("IOException", TimeSpan.FromSeconds(1)), Avoided = [(Peer, AvoidReason.Stalled)] };
        var table = new TableCounters(ulong.MaxValue, 1, 2, 3, 4, 5, 6);
        var bytes = StatusCodec.Encode(idle with { Details = idle.Details with { Calls = [(UniqueId.From("f"), true, activity)], Tables = [("g", [table])] } });

        Assert.True(bytes.AsSpan().StartsWith(StatusCodec.Encode(idle)));
        Assert.True(StatusCodec.TryDecode(bytes, Peer, out var read));
        Assert.Equal(bytes, StatusCodec.Encode(read));
        Assert.Equal(table, read.Details?.Tables[0].Tables[0]);
        foreach (var mutated in Mutator.Mutate(bytes, 5000, seed: 1))
        {
            if (StatusCodec.TryDecode(mutated, Peer, out read) && read.Details?.Calls is [var (_, _, calls), ..])
                Assert.True(CallActivity.Combine([calls, calls]).GetPercentile(99) is null or { Ticks: > 0 });
        }
    }

    [Theory]
    [InlineData(20, 500, 5, 0, true), InlineData(20, 500, 4, 0, false), InlineData(20, 500, 5, 3, false)]
    [InlineData(20, 40, 5, 0, false), InlineData(1, 8, 5, 0, false)]
    public void A_handler_is_marked_slow_only_if_enough_successful_calls_differ_clearly(int fastMs, int slowMs, int calls, int fastFailures, bool isMarked)
    {
        var function = new FunctionView(UniqueId.From("f"), "f", [Handler(Peer, slowMs, 0), Handler(SecretKey.FromText("fast").PeerId, fastMs, fastFailures)]);
        Assert.True(function.FindSlowHandlers().SetEquals(isMarked ? [Peer] : []));

        FunctionParticipant Handler(PeerId node, int milliseconds, int failures) =>
            new(node, FunctionRole.Handler) { Activity = new([(RecentCalls.GetBucket(TimeSpan.FromMilliseconds(milliseconds)), calls)], failures) };
    }

    [Fact]
    public void A_slow_handler_is_marked_although_no_caller_avoids_it()
    {
        using var shop = new WatchedShop(1);
        shop.World.Run(async () =>
        {
            List<Caller<int, int>> callers = [];
            foreach (var name in (string[])["web-1", "web-2", "web-3"])
                callers.Add((await shop.StartAsync(name)).Functions.Caller(Quote));
            foreach (var name in (string[])["slow", "fast"])
            {
                (await shop.StartAsync(name)).Functions.Serve(Quote, async (number, _) =>
                {
                    await shop.DelayAsync(name == "slow" ? 0.5 : 0.02);
                    return number;
                });
            }

            await shop.WatchAsync();
            foreach (var caller in callers.Concat(callers).Concat(callers))
                await Task.WhenAll(caller.CallAsync(1).AsTask(), caller.CallAsync(2).AsTask(), shop.DelayAsync(2));
            var (function, slow) = (Assert.Single(shop.Overview.Functions), shop["slow"].Local.Id);
            Assert.Empty(function.GetReasonsToAvoid(slow));
            Assert.Equal(slow, Assert.Single(function.FindSlowHandlers()));
            Assert.Contains("\"isSlow\":true", new DashboardFeed([]).CreateNextMessage(shop.Overview), StringComparison.Ordinal);
        });
    }

    [Theory, Slow]
    [InlineData("fails", "fails more calls"), InlineData("slow", "is slower"), InlineData("hangs", "has stopped replying")]
    public void A_sick_handler_is_named_with_its_reason_and_without_its_message(string fault, string reason)
    {
        using var shop = new WatchedShop(1);
        shop.World.Run(async () =>
        {
            var caller = (await shop.StartAsync("web")).Functions.Caller(Quote, new() { Timeout = TimeSpan.FromMinutes(1) });
            var isSick = true;
            foreach (var name in (string[])["sick", "a", "b"])
            {
                (await shop.StartAsync(name)).Functions.Serve(Quote, async (number, _) =>
                {
                    await shop.DelayAsync(name != "sick" || !isSick || fault == "fails" ? 0.02 : fault == "slow" ? 0.5 : 8);
                    return name == "sick" && isSick && fault == "fails" ? throw new IOException(HotKey) : number;
                }, new() { IncludeExceptionDetails = true });
            }

            await shop.WatchAsync();
            await CallAsync(300);
            var (function, feed) = (Assert.Single(shop.Overview.Functions), new DashboardFeed([]).CreateNextMessage(shop.Overview));
            var sick = Assert.Single(function.Participants, participant => function.GetReasonsToAvoid(participant.Node).Count > 0);
            Assert.Equal(shop["sick"].Local.Id, sick.Node);
            Assert.Contains(reason, feed, StringComparison.Ordinal);
            Assert.DoesNotContain(HotKey, feed, StringComparison.Ordinal);
            Assert.Equal(fault == "fails" ? nameof(IOException) : null, sick.Activity.LastError?.Text);
            Assert.InRange(function.Activity.GetPercentile(50).GetValueOrDefault().TotalMilliseconds, 17, 60);

            isSick = false;
            await CallAsync(1200);
            Assert.Empty(shop.Overview.Functions[0].GetReasonsToAvoid(sick.Node));

            async Task CallAsync(int count)
            {
                for (var i = 0; i < count; i++)
                {
                    _ = caller.CallAsync(i).AsTask();
                    await shop.DelayAsync(i % 3 == 2 ? 0.04 : 0);
                }
            }
        });
    }

    [Theory, Slow]
    [InlineData(false, 1), InlineData(false, 3), InlineData(true, 1), InlineData(true, 3)]
    public void A_hot_row_is_found_among_many_rows_and_its_key_is_in_no_report(bool isDatabase, int writerCount)
    {
        using var shop = new WatchedShop(1);
        shop.World.Run(async () =>
        {
            var tables = new List<Table<string, int>>();
            for (var i = 0; i < 3; i++)
            {
                var collections = (await shop.StartAsync($"web-{i}")).Collections;
                tables.Add(isDatabase
                    ? collections.Database("main", static schema => new Bank(schema), WatchedShop.ThreeVoters).Credits
                    : collections.Table<string, int>("credits", WatchedShop.ThreeVoters));
            }

            await Task.WhenAll(tables.Select(static async table => await table.When.Online()));
            await tables[0].SetAsync(HotKey, 0);
            await shop.WatchAsync();
            await Task.WhenAll(Enumerable.Range(0, 30).Select(async worker =>
            {
                for (var i = 0; i < 30; i++)
                {
                    await tables[worker % writerCount].TransactAsync(static t => t.Update(HotKey, static count => count + 1));
                    if (worker < 10)
                        await tables[worker % 3].SetAsync($"other-{worker}-{i % 10}", i);
                }
            }));
            await shop.DelayAsync(1);

            var report = await RequestReportAsync(shop, "web-2");
            var counters = Assert.Single(Assert.Single(report.Details?.Tables ?? []).Tables);
            var hottest = ReadKeys(shop["web-2"], counters.TableId)[0];
            Assert.Equal(1 + 900 + 300, counters.Writes);
            Assert.EndsWith(HotKey, Encoding.UTF8.GetString(hottest.Key ?? []), StringComparison.Ordinal);
            Assert.Equal((900L, counters.Conflicts), (hottest.Writes, hottest.Conflicts));
            Assert.NotEqual(0, counters.Conflicts);
            Assert.True(Assert.Single(Assert.Single(shop.Overview.Groups).TableActivity).Value.HasHotKey);
            Assert.Equal(-1, StatusCodec.Encode(report).AsSpan().IndexOf("example.com"u8));

            await shop.DelayAsync(61);
            Assert.Empty((await RequestReportAsync(shop, "web-2")).Details?.Tables ?? []);
            Assert.Empty(ReadKeys(shop["web-2"], counters.TableId));
        });
    }

    [Fact]
    public void The_guard_of_a_chain_is_no_conflict()
    {
        using var shop = new WatchedShop(1);
        shop.World.Run(async () =>
        {
            var table = (await shop.StartAsync("web")).Collections.Table<string, int>("credits", new CollectionOptions { Safety = Safety.Majority(1) });
            await table.When.Online();
            await table.SetAsync(HotKey, 0);

            // All ten transactions read the same revision, so nine conflict. Their retries are chained.
            await Task.WhenAll(Enumerable.Range(0, 10).Select(_ => table.TransactAsync(static t => t.Update(HotKey, static count => count + 1)).AsTask()));
            var key = Assert.Single(ReadKeys(shop["web"], tableId: 0));
            Assert.Equal((10L, 9L), (key.Writes, key.Conflicts));
        });
    }

    [Fact]
    public void A_conflict_on_a_range_names_its_first_row_and_a_table_with_a_secret_is_not_reported()
    {
        using var shop = new WatchedShop(1);
        shop.World.Run(async () =>
        {
            var options = new CollectionOptions { Safety = Safety.Majority(1), Secret = UniqueId.From("hush") };
            var table = (await shop.StartAsync("web")).Collections.Table<string, int>("seats", options);
            await table.When.Online();
            await Task.WhenAll(Enumerable.Range(0, 2).Select(i => table.TransactAsync(t => t.Set($"a/{i}", t.StartingWith("a/").Count)).AsTask()));

            var range = Assert.Single(ReadKeys(shop["web"], tableId: 0));
            Assert.True(range is { IsRange: true, Conflicts: 1, Key: [.., (byte)'/', (byte)'0'] }, range.ToString());
            await shop.WatchAsync();
            Assert.Empty((await RequestReportAsync(shop, "web")).Details?.Tables ?? []);
        });
    }

    [Fact]
    public void A_zone_or_host_is_needed_if_the_other_running_voters_are_no_quorum()
    {
        var peers = Enumerable.Range(0, 4).Select(static i => SecretKey.FromText($"node {i}").PeerId).ToArray();
        Assert.Equal("zone a 2 True, host h0 1 False, host h1 1 False, zone b 1 False, host h2 1 False", Describe(NodeState.Up));
        Assert.Equal("zone a 2 True, host h0 1 True, host h1 1 True, zone b 1 False, host h2 1 False", Describe(NodeState.Unresponsive));

        string Describe(NodeState third) => string.Join(", ", FailureDomain.List(new NetworkOverview("shop", default)
        {
            Nodes = [.. peers.Select((peer, i) => new NodeView(peer, "", i == 2 ? third : NodeState.Up)
            {
                Configuration = new() { Zone = i < 2 ? "a" : "b" },
                Host = new($"h{i}", IsConfigured: true),
            })],
            Groups = [new GroupView("g", "g") { Voters = peers[..3], Quorum = 2 }],
        }).Select(static domain => $"{domain.Kind} {domain.Name} {domain.Groups[0].Votes} {domain.Groups[0].IsNeeded}"));
    }

    private static async Task<NodeFigures> RequestReportAsync(WatchedShop shop, string name)
    {
        var client = new StatusClient(shop["laptop"].Discovery.Driver.Node);
        await using var link = await client.OpenAsync(shop[name].Local.Address, default);
        return await client.RequestAsync(link, new StatusRequest(StatusDepth.Details), default);
    }

    private static ContendedKey[] ReadKeys(Network node, ulong tableId)
    {
        var instance = Assert.Single(node.Collections.Services.GetInstances<CollectionInstance>());
        return TableDriver.Of(instance).ReadLocked(core => core.FindActivity(tableId)?.ReadKeys(instance.Group.Time.QuorumTimeMs)) ?? [];
    }

    private sealed class Bank(DatabaseSchema schema) : Database(schema)
    {
        public Table<string, int> Credits { get; } = schema.Table<string, int>("credits");

        public Table<string, int> Unused { get; } = schema.Table<string, int>("unused");
    }
}
