using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Bench.Contracts;
using Mosaik.Hosting;
using Mosaik.Primitives;

namespace Mosaik.Bench.Web;

/// <summary>What the servers of both rows have in common. <see cref="NodeStart.Key"/> has the addresses of all three.</summary>
internal static class WebNode
{
    /// <summary>Where Redis is; null on our side.</summary>
    public static string? RedisOf(NodeStart start) => start.Variant.Length > 0 ? start.Variant : null;

    public static WebApplicationBuilder Builder(NodeStart start)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPEndPoint.Parse(start.Address)));
        builder.Services.AddRouting();
        return builder;
    }

    public static MosaikBuilder AddNode(IServiceCollection services, NodeStart start) => services.AddMosaik("bench", options => options with
    {
        SecretKey = SecretKey.FromText(start.Address),
        BindAddresses = [IPEndPoint.Parse(start.Address)],
        Peers = [.. start.Key.Split(' ').Select(static address => $"{SecretKey.FromText(address).PeerId}@{address}")],
    });
}
