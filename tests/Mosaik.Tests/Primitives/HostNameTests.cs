using System.Net;
using Mosaik.Primitives;

namespace Mosaik.Tests.Primitives;

/// <summary>Tests peer addresses that contain host names.</summary>
public sealed class HostNameTests
{
    private static readonly PeerId Id = SecretKey.FromText("somebody").PeerId;

    [Fact]
    public async Task A_name_becomes_all_addresses_of_its_host()
    {
        var peer = await EndpointAddress.ResolveAsync($"{Id}@localhost:4433,192.168.1.10:7", TestContext.Current.CancellationToken);
        Assert.Equal(Id, peer.Id);
        Assert.Contains(new IPEndPoint(IPAddress.Parse("192.168.1.10"), 7), peer.EndPoints);
        Assert.Contains(peer.EndPoints, static e => IPAddress.IsLoopback(e.Address) && e.Port == 4433);
    }

    [Theory]
    [InlineData("@localhost:4433", "is not a peer id")]
    [InlineData("ID@localhost", "'localhost' is not HOST:PORT")]
    [InlineData("ID@localhost:0", "'localhost:0' is not HOST:PORT")]
    [InlineData("ID@:4433", "':4433' is not HOST:PORT")]
    [InlineData("ID@0.0.0.0:7001", "is a wildcard address, which can be bound but not connected to")]
    [InlineData("ID@[::]:7001", "is a wildcard address, which can be bound but not connected to")]
    [InlineData("ID@", "'' is not HOST:PORT")]
    public async Task Syntax_errors_are_reported_before_any_lookup(string text, string problem)
    {
        text = text.Replace("ID", Id.ToString(), StringComparison.Ordinal);
        Assert.False(EndpointAddress.IsResolvable(text, out var said));
        Assert.Contains(problem, said, StringComparison.Ordinal);
        var error = await Assert.ThrowsAsync<FormatException>(async () => await EndpointAddress.ResolveAsync(text));
        Assert.Equal(said, error.Message);
    }

    [Fact]
    public async Task White_space_and_capitals_change_nothing() => Assert.Equal(
        EndpointAddress.Parse($"{Id}@10.0.0.1:7,10.0.0.2:7"),
        await EndpointAddress.ResolveAsync($"\uFEFF{Id.ToString().ToUpperInvariant()}@10.0.0.1:7, 10.0.0.2:7\r"));

    [Fact]
    public void An_id_without_addresses_is_valid() => Assert.True(EndpointAddress.IsResolvable(Id.ToString(), out _));
}
