using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;

namespace Mosaik.Tests.Discovery;

/// <summary>Tests the descriptions that nodes publish in their peer entries.</summary>
public sealed class DescriptionTests : IDisposable
{
    private readonly DiscoveryWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Setting_replacing_and_removing_a_description_propagates_through_a_Rust_node() => _world.Run(async () =>
    {
        var plain = await _world.StartAsync(DiscoveryWorld.Quiet with { Gossip = new() { EmulatesRust = true } });
        var joining = DiscoveryWorld.Quiet with { BootstrapPeers = [plain.Local.Address] };
        var (publisher, reader) = (await _world.StartAsync(joining), await _world.StartAsync(joining));
        _world.Transports.Links.Isolate([publisher.Local.Address.EndPoints.Single().Address], [reader.Local.Address.EndPoints.Single().Address]);
        publisher.Discovery.Describe("zone", "");
        foreach (var text in (string?[])["http://10.0.0.5:8080", "größer ☃", null])
        {
            Assert.True(publisher.Discovery.Describe("http", text));
            Assert.False(publisher.Discovery.Describe("http", text));
            await _world.UntilAsync(
                () => reader.Discovery.Catalog.Get(publisher.Local.Id) is { } peer && peer.Description("http") == text && peer.Description("zone") == "",
                TimeSpan.FromSeconds(10),
                "read");
        }
    });

    [Fact]
    public void Oversized_and_invalid_descriptions_are_rejected() => _world.Run(async () =>
    {
        var discovery = (await _world.StartAsync()).Discovery;
        discovery.Describe("longest", new string('x', Descriptions.MaxBytes));
        Assert.Throws<ArgumentException>(() => discovery.Describe("longest", new string('é', Descriptions.MaxBytes)));
        Assert.ThrowsAny<ArgumentException>(() => discovery.Describe("half", "\ud800"));
        Assert.Throws<ArgumentException>(() => discovery.Describe("", "nameless"));
        discovery.AddTicket(new Ticket(Descriptions.GetTicketClass("bytes"), [0xff]));

        Assert.Null(discovery.Me.Entry.Description("bytes"));
        Assert.Equal(Descriptions.MaxBytes, discovery.Me.Entry.Description("longest")?.Length);
    });
}
