using System.Threading.RateLimiting;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.AspNetCore;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>A built-in global limiter in front of a shared policy.</summary>
public sealed class GlobalLimiterTests
{
    [Fact]
    public async Task The_global_limiter_counts_each_request_once()
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseTestServer();
        builder.Logging.ClearProviders();
        builder.Configuration.AddInMemoryCollection([new("Mosaik:Listen", "127.0.0.1:0")]);
        builder.Services.AddProtocolNode("shop", Hosts.FastShutdown).AddRateLimits(configure: Hosts.FastElection);
        builder.Services.AddRateLimiter(static limits =>
        {
            limits.GlobalLimiter = PartitionedRateLimiter.Create<HttpContext, int>(
                static _ => RateLimitPartition.GetFixedWindowLimiter(0, static _ => new() { PermitLimit = 4, Window = TimeSpan.FromHours(1) }));
            limits.AddPolicy("shared", static context => MosaikRateLimitPartition.GetFixedWindowLimiter(
                context, "all", static _ => new() { PermitLimit = 100, Window = TimeSpan.FromHours(1) }, "shared"));
        });
        await using var app = builder.Build();
        app.UseRateLimiter();
        app.MapGet("/shared", static () => "").RequireRateLimiting("shared");
        app.MapGet("/plain", static () => "");
        await app.StartAsync();

        using var client = app.GetTestClient();
        List<int> statuses = [];
        foreach (var path in (string[])["/shared", "/shared", "/plain", "/shared", "/shared", "/plain"])
            statuses.Add((int)(await client.GetAsync(path)).StatusCode);
        Assert.Equal([200, 200, 200, 200, 503, 503], statuses);
    }
}
