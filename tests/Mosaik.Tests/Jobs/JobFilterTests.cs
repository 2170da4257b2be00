using System.Text.Json.Serialization;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver;
using Mosaik.Testing;

namespace Mosaik.Tests.Jobs;

/// <summary>The filters of the dashboard and of <c>mosaik jobs show</c>.</summary>
public sealed class JobFilterTests
{
    [Fact]
    public void Jobs_are_paged_by_type_text_and_attempt()
    {
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync("shop", new NetworkOptions { Replicas = 1 });
            var queue = node.Jobs.WorkQueue<Work>("work");
            _ = queue.ProcessAsync(static (_, _) => throw new IOException("paper jam"));
            await queue.EnqueueAsync(new Scan(0), new() { Id = "first" });
            await Task.WhenAll(Enumerable.Range(1, 600).Select(i =>
                queue.EnqueueAsync(i % 200 == 0 ? new Scan(i) : new Print(), new() { Delay = TimeSpan.FromDays(1) }).AsTask()));
            while (queue.GetStatistics().ConsumerGroups[0].Delayed < 601)
                await world.DelayAsync(TimeSpan.FromMilliseconds(10));
            var (driver, all) = (node.Jobs.OpenQueues[0], new JobFilter(JobState.Delayed, null, null, null, null));

            Assert.Equal([1, 201, 401, 601], Read(all with { Type = "SCAN" }));
            Assert.Equal([201, 401, 601], Read(all with { Type = "scan", IsRetry = false }));
            Assert.Equal([1], Read(all with { IsRetry = true }));
            Assert.Equal([1], Read(all with { Search = "paper jam" }));
            Assert.Equal([401], Read(all with { Search = "\"Page\": 400" }));
            Assert.Equal([400], Read(all with { Type = "7" }).Where(static number => number is 400 or 401));

            List<long> Read(JobFilter filter, string? token = null)
            {
                var page = filter.ReadPage(driver, driver.PayloadFormatter, limit: 3, token, limitsScan: true);
                return [.. page.Jobs.Select(static job => job.Number), .. page.ContinuationToken is { } next ? Read(filter, next) : []];
            }
        });
    }

    [JsonPolymorphic(TypeDiscriminatorPropertyName = "kind"), JsonDerivedType(typeof(Scan), "scan"), JsonDerivedType(typeof(Print), 7)]
    public abstract record Work;

    public sealed record Scan(int Page) : Work;

    public sealed record Print : Work;
}
