using Mosaik.Jobs;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Jobs;

public sealed class ForwarderStopTests
{
    [Theory, InlineData(false), InlineData(true)]
    public void A_graceful_stop_under_load_reports_no_failure_and_repeats_no_job(bool closesQueueFirst)
    {
        using var world = new SimulatedWorld();
        using var log = new ListLogger();
        world.Run(async () =>
        {
            var nodes = await Task.WhenAll(Enumerable.Range(0, 3).Select(_ => world.StartAsync("shop", new() { Replicas = 3, LoggerFactory = log })));
            var tables = Array.ConvertAll(nodes, static node => node.Collections.Table<int, int>("orders"));
            var queues = Array.ConvertAll(nodes, static node => node.Jobs.WorkQueue<int>("work"));
            await world.DelayAsync(TimeSpan.FromSeconds(20));

            // The backlog needs several batches, so the forwarder is busy during the stop.
            await tables[0].TransactAsync(t => Enumerable.Range(0, 2000).ToList().ForEach(i => t.Enqueue(queues[0], i)));
            if (closesQueueFirst)
                await queues[0].DisposeAsync();
            await nodes[0].DisposeAsync();
            await world.DelayAsync(TimeSpan.FromSeconds(10));

            Assert.Equal(Enumerable.Range(0, 2000), queues[1].GetJobs(JobState.Waiting, limit: 3000).Jobs.Select(queues[1].GetValue));
            Assert.DoesNotContain(log.Lines, static line => line.Id == 9150);
        });
    }
}
