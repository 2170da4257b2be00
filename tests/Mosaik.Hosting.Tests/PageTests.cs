using System.Net;
using System.Security.Claims;
using System.Text.Json;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Mosaik.Hosting.Tests;

/// <summary>The web dashboard and the network health check in an application.</summary>
public sealed class PageTests
{
    [Fact]
    public async Task In_development_a_dashboard_without_authorization_serves_only_direct_local_requests()
    {
        await using var app = await StartAsync("Development");
        (string Path, string? From, string Host, string? Proxy, int Status)[] cases =
        [
            ("/own", "127.0.0.1", "localhost:5000", null, 200),
            ("/own/", "::ffff:127.0.0.1", "127.0.0.1", null, 200),
            ("/own", "192.0.2.1", "localhost", null, 403),
            ("/own/state.json", "192.0.2.1", "localhost", null, 403),
            ("/own/events", "192.0.2.1", "localhost", null, 403),
            ("/own", null, "localhost", null, 403),
            ("/own", "127.0.0.1", "example.org", null, 403),
            ("/own", "127.0.0.1", "localhost", "X-Forwarded-For", 403),
            ("/own", "127.0.0.1", "localhost", "x-forwarded-host", 403),
            ("/own", "127.0.0.1", "localhost", "X-Forwarded-Proto", 403),
            ("/own", "127.0.0.1", "localhost", "X-Original-Host", 403),
            ("/open", "192.0.2.1", "example.org", "X-Forwarded-For", 200),
            ("/guarded", "192.0.2.1", "example.org", null, 200),
            ("/guarded", "127.0.0.1", "localhost", null, 401),
        ];
        foreach (var one in cases)
        {
            var answer = await app.GetTestServer().SendAsync(context =>
            {
                (context.Request.Path, context.Request.Host) = (one.Path, new HostString(one.Host));
                context.Connection.RemoteIpAddress = one.From is null ? null : IPAddress.Parse(one.From);
                if (one.Proxy is not null)
                    context.Request.Headers[one.Proxy] = "192.0.2.1";
            });
            Assert.Equal(one, one with { Status = answer.Response.StatusCode });
        }

        Assert.Throws<InvalidOperationException>(() => app.MapMosaikUi("/none", key: "misspelled"));
    }

    [Theory]
    [InlineData("/own", 403)]
    [InlineData("/own/state.json", 403)]
    [InlineData("/own/events", 403)]
    [InlineData("/open", 200)]
    public async Task In_production_a_request_that_looks_local_is_not_trusted(string path, int status)
    {
        await using var app = await StartAsync();
        var answer = await app.GetTestServer().SendAsync(context =>
            (context.Request.Path, context.Request.Host, context.Connection.RemoteIpAddress) = (path, new HostString("127.0.0.1:7700"), IPAddress.Loopback));
        Assert.Equal(status, answer.Response.StatusCode);
    }

    [Theory]
    [InlineData("operator", 200)]
    [InlineData("customer", 403)]
    public async Task A_fallback_policy_applies_even_if_the_pipeline_has_no_authorization_middleware(string role, int status)
    {
        await using var app = await StartAsync();
        app.Services.GetRequiredService<IOptions<AuthorizationOptions>>().Value.FallbackPolicy = new AuthorizationPolicyBuilder().RequireRole("operator").Build();
        var endpoint = app.Services.GetRequiredService<EndpointDataSource>().Endpoints.OfType<RouteEndpoint>().Single(static e => e.RoutePattern.RawText == "/own/");
        var context = new DefaultHttpContext { RequestServices = app.Services, User = new(new ClaimsIdentity([new Claim(ClaimTypes.Role, role)], "test")) };
        context.SetEndpoint(endpoint);
        await endpoint.RequestDelegate!(context); // MapGet has set it
        Assert.Equal(status, context.Response.StatusCode);
    }

    [Fact]
    public async Task Dashboard_and_health_check_agree_and_an_open_dashboard_does_not_block_shutdown()
    {
        await using var app = await StartAsync();
        var other = await ProtocolNode.StartAsync("page", new NetworkOptions { Name = "audit-1", BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] });
        await other.SyncWithAsync(app.Services.GetRequiredService<Network>().Local.Address);
        using var client = app.GetTestClient();
        using var events = new StreamReader(await client.GetStreamAsync("/open/events"));
        await UntilAsync(events, "\"label\":\"audit-1\"");
        other.Abort();
        const string sentence = "audit-1 does not answer.";
        await UntilAsync(events, sentence);

        var check = (await Hosts.CheckAsync(app, "network")).Entries["mosaik-network"];
        Assert.Equal((HealthStatus.Degraded, sentence), (check.Status, check.Description));
        Assert.Equal(HealthStatus.Healthy, (await Hosts.CheckAsync(app, "mosaik")).Status);
        using var state = JsonDocument.Parse(await client.GetStringAsync("/open/state.json"));
        Assert.Equal(sentence, state.RootElement.GetProperty("summary").GetString());
        Assert.Contains(state.RootElement.GetProperty("nodes").EnumerateArray(), static node => node.GetProperty("label").ValueEquals("web-1"));

        await app.StopAsync();
        await events.ReadToEndAsync().WaitAsync(BusyMachine.Timeout);

        static async Task UntilAsync(StreamReader events, string text)
        {
            using var patience = new CancellationTokenSource(BusyMachine.Timeout);
            while (Assert.IsType<string>(await events.ReadLineAsync(patience.Token)) is var line && !line.Contains(text, StringComparison.Ordinal))
                Assert.True(line is "" or "event: status" || line.StartsWith("data: {", StringComparison.Ordinal), line);
        }
    }

    private static async Task<WebApplication> StartAsync(string environment = "Production")
    {
        var builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { EnvironmentName = environment });
        builder.WebHost.UseTestServer();
        builder.Logging.ClearProviders();
        builder.Configuration.AddInMemoryCollection([new("Mosaik:Listen", "127.0.0.1:0"), new("Mosaik:Name", "web-1")]);
        builder.Services.AddProtocolNode("page", Hosts.FastShutdown).AddNetworkHealthCheck();
        builder.Services.AddAuthorization().AddAuthentication().AddBearerToken();
        var app = builder.Build();
        app.MapMosaikUi("/own");
        app.MapMosaikUi("/open").AllowAnonymous();
        app.MapMosaikUi("/guarded").RequireAuthorization(static policy => policy.RequireAssertion(static asked => asked.Resource is HttpContext { Request.Host.Host: "example.org" }));
        await app.StartAsync();
        return app;
    }
}
