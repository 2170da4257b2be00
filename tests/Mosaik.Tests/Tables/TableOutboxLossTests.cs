using Mosaik.Collections;
using Mosaik.Jobs;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>A table and the queue of its outbox, in a cluster of three that loses replicas.</summary>
public sealed class TableOutboxLossTests : IDisposable
{
    private readonly SimulatedWorld _world = new();
    private readonly DirectoryInfo _backup = Directory.CreateTempSubdirectory("mosaik-outbox-");
    private readonly List<int> _handled = [];

    public void Dispose()
    {
        _world.Dispose();
        _backup.Delete(recursive: true);
    }

    [Fact]
    public void The_first_job_is_enqueued_while_a_voter_is_down() => _world.Run(async () =>
    {
        var (nodes, orders, mails) = await StartAsync(new());
        await WaitAsync(60);
        _world.Crash(nodes[2]);
        await WaitAsync(600);
        await OrderAsync(orders, mails, 1);
        await ProcessAsync(mails);
        Assert.Equal([1], _handled);
    }, TimeSpan.FromHours(1));

    /// <summary>The restored cluster loses all replicas again just after its first upload, when the backup may have only one of the two groups.</summary>
    [Theory, InlineData(0), InlineData(10)]
    public void A_second_loss_restores_the_table_and_the_queue_to_the_same_time(int secondsAfterUpload) => _world.Run(async () =>
    {
        var options = new NetworkOptions { Backup = new Uri(_backup.FullName).AbsoluteUri };
        var (nodes, orders, mails) = await StartAsync(options);
        await WaitAsync(60);
        for (var id = 0; id < 10; id++)
            await OrderAsync(orders, mails, id);
        await WaitAsync(10);
        var source = $"{options.Backup}@{_world.Time.GetUtcNow().UtcDateTime:O}";
        await WaitAsync(10);
        for (var id = 10; id < 20; id++)
            await OrderAsync(orders, mails, id);
        await WaitAsync(10);
        await LoseAsync(nodes);

        var uploaded = CountUploads();
        (nodes, _, _) = await StartAsync(options.Restoring(source));
        while (CountUploads() == uploaded)
            await WaitAsync(0.05);
        await WaitAsync(secondsAfterUpload);
        await LoseAsync(nodes);

        (nodes, orders, mails) = await StartAsync(options.Restoring(source));
        await WaitAsync(180);
        Assert.All(nodes, static node => Assert.True(node.CheckReadiness().IsReady, $"{node.CheckReadiness()}"));
        await ProcessAsync(mails);
        Assert.Equal(10, orders.Count);
        Assert.Equal(Enumerable.Range(0, 10), _handled.Order());

        int CountUploads() => Directory.GetFiles(Path.Combine(_backup.FullName, "index"), "*", SearchOption.AllDirectories).Length;
    }, TimeSpan.FromHours(1));

    private static async Task OrderAsync(Table<int, int> orders, WorkQueue<int> mails, int id) => await orders.TransactAsync(t =>
    {
        t.Set(id, id);
        t.Enqueue(mails, id);
    });

    private async Task<(Network[] Nodes, Table<int, int> Orders, WorkQueue<int> Mails)> StartAsync(NetworkOptions options)
    {
        var nodes = new Network[3];
        for (var i = 0; i < nodes.Length; i++)
            nodes[i] = await _world.StartAsync("shop", options with { Replicas = 3 });
        var (orders, mails) = Array.ConvertAll(nodes, static node =>
            (node.Collections.Table<int, int>("orders"), node.Jobs.WorkQueue<int>("mails", new() { ConsumerGroups = ["default"] })))[0];
        return (nodes, orders, mails);
    }

    private Task LoseAsync(Network[] nodes)
    {
        Array.ForEach(nodes, _world.Crash);
        return WaitAsync(60);
    }

    private Task ProcessAsync(WorkQueue<int> mails)
    {
        _ = mails.ProcessAsync((job, _) =>
        {
            _handled.Add(job.Value);
            return Task.CompletedTask;
        }, new() { Concurrency = 1 });
        return WaitAsync(30);
    }

    private Task WaitAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));
}
