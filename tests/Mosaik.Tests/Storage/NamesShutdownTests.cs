using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;
using Mosaik.Testing;

namespace Mosaik.Tests.Storage;

/// <summary>A host stops while its node writes the registered names to a slow disk.</summary>
public sealed class NamesShutdownTests
{
    [Theory, InlineData(1, "name stock\n"), InlineData(3600, null)]
    public void A_stop_waits_for_the_write_unless_the_disk_hangs(int writeSeconds, string? storedText)
    {
        using var world = new SimulatedWorld(1);
        world.Run(async () =>
        {
            var (disk, latency) = (new FakeDisk(new SimulationRandom(1)).Root, TimeSpan.Zero);
            var options = new NetworkOptions { Disk = new DiskOverrides { Disk = disk, Latency = () => world.DelayAsync(latency) } };
            var node = await world.StartAsync("shop", options with
            {
                Discovery = new() { GracefulDepartureWindow = TimeSpan.Zero },
                Policy = options.Policy with { RegisteredNames = new HashSet<string>(StringComparer.Ordinal) { "stock" } },
            });
            using var hostStop = new CancellationTokenSource();
            latency = TimeSpan.FromSeconds(writeSeconds);
            var storing = Assert.IsType<RegisteredNames>(node.Groups.Context.RegisteredNames).StoreWhenReadyAsync(static () => true, node.Completion, hostStop.Token);
            await world.DelayAsync(TimeSpan.FromMilliseconds(150));
            latency = TimeSpan.Zero;
            hostStop.Cancel();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => storing);

            await node.DisposeAsync();

            Assert.Equal(storedText, TextFile.ReadText(disk, RegisteredNames.FileName));
        });
    }
}
