using Microsoft.Extensions.DependencyInjection;
using Mosaik.Groups;
using Mosaik.Hosting.Tests;
using Mosaik.Jobs;
using Mosaik.Monitoring.Driver.Operations;

namespace Mosaik.Integrations.Tests.Processes;

public sealed class HostedQueueRestoreTests : IDisposable
{
    private readonly DirectoryInfo _store = Directory.CreateTempSubdirectory();

    public void Dispose() => _store.Delete(recursive: true);

    [Fact]
    public async Task A_hosted_worker_survives_a_restore_under_load()
    {
        var token = TestContext.Current.CancellationToken;
        await File.WriteAllTextAsync(Path.Combine(_store.FullName, "mosaik-backup"), "", token); // marks the backup's volume
        using var host = Hosts.Build(
            static services => services.AddMosaik("shop", Hosts.FastShutdown)
                .AddWorkQueue<int>("mails", static options => options with { WriteTimeout = BusyMachine.Timeout }).AddWorker<Sender>(),
            "Replicas=1", $"Backup={new Uri(_store.FullName).AbsoluteUri}");
        await host.StartAsync(token);
        using var tool = Hosts.Build(static services => services.AddMosaik("shop", Hosts.FastShutdown));
        var (node, toolNode) = (host.Services.GetRequiredService<Network>(), tool.Services.GetRequiredService<Network>());
        await toolNode.SyncWithAsync(node.Local.Address, token);
        var queue = host.Services.GetRequiredService<WorkQueue<int>>();
        await queue.EnqueueAsync(1, cancellationToken: token);
        await BusyMachine.UntilAsync(() => _store.EnumerateFiles("state-*", SearchOption.AllDirectories).Any());
        var time = DateTimeOffset.UtcNow;
        await BusyMachine.UntilAsync(() => DateTimeOffset.UtcNow > time.AddMilliseconds(50));
        await queue.PauseAsync(cancellationToken: token); // the restore undoes the pause

        var client = new ClusterClient(toolNode.Local, static _ => null);
        var restore = BusyMachine.UntilAsync(async () => await client.RestoreAsync(MemberReports.Create(queue.Driver.Group.Driver), time, token) is null);
        while (!restore.IsCompleted)
            Assert.True(await Record.ExceptionAsync(async () => await queue.EnqueueAsync(2, cancellationToken: token)) is null or GroupOfflineException);
        await restore;

        await queue.EnqueueAsync(3, new() { Id = "last" }, token);
        Assert.Equal(JobState.Completed, (await queue.WaitAsync("last", token))?.State);
        await host.StopAsync(token);
    }

    private sealed class Sender : IWorker<int>
    {
        public Task RunAsync(Job<int> job, CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
