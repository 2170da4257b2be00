using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;

namespace Mosaik.Tests.Discovery;

/// <summary>Tests the descriptions that nodes publish in their peer entries.</summary>
public sealed class DescriptionTests : IDisposable
{
    private readonly DiscoveryWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_text_is_passed_on_by_a_node_that_knows_nothing_of_it_and_is_replaced_and_taken_away() => _world.Run(async () =>
    {
        var plain = await _world.StartAsync(DiscoveryWorld.Quiet with { Gossip = new() { EmulatesRust = true } });
        var joining = DiscoveryWorld.Quiet with { BootstrapPeers = [plain.Local.Address] };
        var (teller, reader) = (await _world.StartAsync(joining), await _world.StartAsync(joining));
        _world.Transports.Links.Isolate([teller.Local.Address.EndPoints.Single().Address], [reader.Local.Address.EndPoints.Single().Address]);
        teller.Discovery.Describe("zone", "");
        foreach (var text in (string?[])["http://10.0.0.5:8080", "größer ☃", null])
        {
            Assert.True(teller.Discovery.Describe("http", text));
            Assert.False(teller.Discovery.Describe("http", text));
            await _world.UntilAsync(
                () => reader.Discovery.Catalog.Get(teller.Local.Id) is { } peer && peer.Description("http") == text && peer.Description("zone") == "",
                TimeSpan.FromSeconds(10),
                "read");
        }
    });

    [Fact]
    public void What_is_no_short_text_is_neither_written_nor_read() => _world.Run(async () =>
    {
        var discovery = (await _world.StartAsync()).Discovery;
        discovery.Describe("longest", new string('x', Descriptions.MaxBytes));
        Assert.Throws<ArgumentException>(() => discovery.Describe("longest", new string('é', Descriptions.MaxBytes)));
        Assert.ThrowsAny<ArgumentException>(() => discovery.Describe("half", "\ud800"));
        Assert.Throws<ArgumentException>(() => discovery.Describe("", "nameless"));
        discovery.AddTicket(new Ticket(Descriptions.ClassOf("bytes"), [0xff]));

        Assert.Null(discovery.Me.Entry.Description("bytes"));
        Assert.Equal(Descriptions.MaxBytes, discovery.Me.Entry.Description("longest")?.Length);
    });
}
