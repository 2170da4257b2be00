using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Details;

namespace Mosaik.Tests.Monitoring;

/// <summary>The watcher's probe gets no reply, because the ICMP rate limit of the peer's host is used up.</summary>
public sealed class ClosedPortDiagnosisTests
{
    [Fact]
    public void A_report_to_the_connection_shows_that_the_process_has_exited() => Assert.Equal(OutageReason.PortClosed, Diagnose(static (shop, _) =>
    {
        shop.World.Kill(shop["web-1"]);
        return Task.CompletedTask;
    }));

    [Fact]
    public void A_refuted_report_does_not_explain_a_later_outage() => Assert.Equal(OutageReason.NoResponse, Diagnose(static async (shop, laptop) =>
    {
        shop.World.ReportClosedPort(laptop, shop["web-1"]);
        await shop.DelayAsync(2);
        shop.Partition(["web-1"], ["laptop"]);
    }));

    private static OutageReason? Diagnose(Func<WatchedShop, Network, Task> fault)
    {
        using var shop = new WatchedShop(1);
        OutageReason? reason = null;
        shop.World.Run(async () =>
        {
            await shop.StartAsync("web-1");
            var laptop = await shop.StartAsync("laptop", configure: static options => options with { Discovery = new() { IsObserver = true } });
            var source = new StatusSource(
                laptop.Discovery, laptop.Streams, laptop.Groups, laptop.Jobs, new PeerNameCache(laptop.Local), 1, static () => new([], []));
            await using var watcher = new Watcher(laptop.Discovery, source, new WatchSettings(), static (_, _, _) => Task.FromResult(false));
            Assert.Null(Assert.Single((await watcher.WaitUntilSettledAsync(TimeSpan.FromSeconds(30), default)).Nodes).Outage);

            await fault(shop, laptop);
            await shop.DelayAsync(5);

            reason = Assert.Single(watcher.Overview.Nodes).Outage?.Why;
        });
        return reason;
    }
}
