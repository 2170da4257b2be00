using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Storage.Driver;

namespace Mosaik.Hosting.Tests;

/// <summary>A hosted node may spend the host's shutdown timeout on a snapshot.</summary>
public sealed class FinalSnapshotTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("mosaik-final-snapshot");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData("at most 01:5"), InlineData("at most 01:5", "QuorumHoldTime=10m"), InlineData("at most 00:2", "ShutdownTimeout=60m")]
    public async Task A_stop_saves_a_snapshot_within_the_timeout_of_the_host_or_the_node(string limit, params string[] settings)
    {
        var lines = new CapturedLog();
        var disk = new DiskOverrides { Limits = new() { SnapshotAfterBytes = 512 << 10 } };
        using var host = Hosts.Build(
            s =>
            {
                s.AddSingleton<ILoggerProvider>(lines).Configure<HostOptions>(static o => o.ShutdownTimeout = TimeSpan.FromHours(2));
                s.AddMosaik("shop", o => Hosts.FastShutdown(o) with { Disk = disk }).AddTable<int, string>("rows");
            },
            [.. settings, "Replicas=1", $"DataDirectory={_directory.FullName}"]);
        await host.StartAsync();
        var table = host.Services.GetRequiredService<Table<int, string>>();
        await table.When.Online();
        await table.SetAsync(1, new string('x', 600_000));
        for (var key = 2; CountSnapshots() == 0; key++)
            await table.SetAsync(key, "");
        await table.SetAsync(0, new string('x', 100_000));

        await host.StopAsync();

        Assert.Equal(2, CountSnapshots());
        Assert.Contains(lines, line => line.Contains(limit, StringComparison.Ordinal));
    }

    private int CountSnapshots() => _directory.GetFiles("*.state", SearchOption.AllDirectories).Length;
}
