using System.Diagnostics;
using System.Net;
using System.Text.Json;
using Mosaik.Quotas.Driver;

namespace Mosaik.Bench.Workloads.Tables;

/// <summary>
/// Fills a table of one node with a million rows in memory. It times a page at the start and at offset 900,000, and then the writes that run
/// while the rows are removed as one range and their memory is reclaimed.
/// </summary>
internal static class RangeBench
{
    private const int Rows = 1_000_000, Offset = 900_000, PageRows = 20, Pages = 2000, Rounds = 50;

    public static async Task<int> RunAsync()
    {
        await using var network = await OpenNode.StartAsync("bench", new NetworkOptions { Replicas = 1, BindAddresses = [new(IPAddress.Loopback, 0)] });
        await using var table = network.Collections.Table<(int Tag, int Id), int>("bench");
        await table.RemoveStartingWithAsync(0); // activates the feature level
        foreach (var hasTtl in (bool[])[false, true])
        {
            var lifetime = hasTtl ? TimeSpan.FromHours(1) : Mosaik.Collections.RowLifetime.Unlimited;
            foreach (var ids in Enumerable.Range(0, Rows).Chunk(2000))
                await table.TransactAsync(transaction => Array.ForEach(ids, id => transaction.Set((0, id), id, lifetime)));
            var pages = Enumerable.Range(0, Rounds).Select(_ => (First: TimePage(0), Late: TimePage(Offset))).ToList();

            var (watch, slowestWriteMs) = (Stopwatch.StartNew(), 0.0);
            var removal = table.RemoveStartingWithAsync(0).AsTask();
            while (!removal.IsCompleted || table.SharedInstance.Group.Quota.Size.Memory > 1024)
            {
                var start = watch.Elapsed;
                await table.SetAsync((1, 0), 0);
                slowestWriteMs = Math.Max(slowestWriteMs, (watch.Elapsed - start).TotalMilliseconds);
                await removal;
            }

            var (firstPageUs, latePageUs) = (pages.Min(static page => page.First), pages.Min(static page => page.Late));
            Console.WriteLine(JsonSerializer.Serialize(
                new { Rows, hasTtl, firstPageUs, latePageUs, slowestWriteMs, ReclaimedAfterMs = watch.ElapsedMilliseconds }, JsonSerializerOptions.Web));
        }

        return 0;

        double TimePage(int offset)
        {
            var start = Stopwatch.GetTimestamp();
            for (var i = 0; i < Pages; i++)
            {
                if (table.StartingWith(0).Reverse().Select(static row => row.Value).Skip(offset).Take(PageRows).ToList()[0] != Rows - 1 - offset)
                    throw new InvalidDataException("A page has the wrong rows.");
            }

            return Stopwatch.GetElapsedTime(start).TotalMicroseconds / Pages;
        }
    }
}
