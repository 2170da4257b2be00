using System.Net;
using Mosaik.Bench.Contracts;
using Mosaik.Hosting;
using Mosaik.Primitives;

namespace Mosaik.Bench.Web;

/// <summary>The server setup shared by benchmarks W1 and W2. <see cref="NodeStart.Key"/> contains the addresses of all three servers.</summary>
internal static class WebNode
{
    /// <summary>Returns the Redis address, or null when Mosaik is measured.</summary>
    public static string? GetRedisAddress(NodeStart start) => start.Variant.Length > 0 ? start.Variant : null;

    public static WebApplicationBuilder Builder(NodeStart start)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPEndPoint.Parse(start.Address)));
        builder.Services.AddRouting();
        return builder;
    }

    public static MosaikBuilder AddNode(IServiceCollection services, NodeStart start) => services.AddMosaik("bench", options => OpenNode.Configure(options) with
    {
        SecretKey = SecretKey.FromText(start.Address),
        BindAddresses = [IPEndPoint.Parse(start.Address)],
        Peers = [.. start.Key.Split(' ').Select(static address => $"{SecretKey.FromText(address).PeerId}@{address}")],
    });
}
