using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.Monitoring.Driver;

namespace Mosaik.Hosting.Tests;

/// <summary>Which requests to the dashboard receive application data, and how the dashboard finds its routes.</summary>
public sealed class DashboardAccessTests
{
    private const string Local = "127.0.0.1", Remote = "192.0.2.1";

    [Theory]
    [InlineData("Development", Local, 200)]
    [InlineData("Development", Remote, 403)]
    [InlineData("Production", Local, 404)]
    public async Task The_status_route_gives_application_data_only_to_a_local_developer(string environment, string from, int expected)
    {
        await using var app = await StartAsync(environment, static app => app.MapMosaikUi().RequireAuthorization(static policy => policy.RequireAssertion(static _ => true)));

        Assert.Equal(expected, (await SendAsync(app, "/mosaik/data.json?view=items&collection=secrets", from)).StatusCode);
        Assert.Equal(expected, (await SendAsync(app, "/mosaik/jobs.json?view=jobs", from)).StatusCode);
        Assert.Equal(200, (await SendAsync(app, "/mosaik/backups.json", from)).StatusCode);
        Assert.Equal("/mosaik", DashboardRoute.Find(app.Lifetime, nodeKey: null));
    }

    [Theory]
    [InlineData("Development", 200, 403)]
    [InlineData("Production", 403, 404)]
    public async Task Explicit_routes_replace_the_development_routes_and_are_linked(string environment, int explicitStatus, int developmentStatus)
    {
        await using var app = await StartAsync(environment, static app =>
        {
            var tenant = app.MapGroup("/{tenant}").AllowAnonymous();
            tenant.MapMosaikUi();
            tenant.MapMosaikJobs("/queues");
            tenant.MapMosaikData("/data", ["stock"]);
        });

        Assert.Equal(explicitStatus, (await SendAsync(app, "/a/queues?view=jobs")).StatusCode);
        Assert.Equal(explicitStatus, (await SendAsync(app, "/a/data?view=collections")).StatusCode);
        Assert.Equal(developmentStatus, (await SendAsync(app, "/a/mosaik/data.json?view=items&collection=secrets")).StatusCode);
        using var page = new StreamReader((await SendAsync(app, "/a/mosaik")).Body);
        Assert.Contains("""
            "jobs":["/a/queues"],"data":["/a/data"]
            """, WebUtility.HtmlDecode(await page.ReadToEndAsync()), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Invalid_and_forged_requests_are_refused()
    {
        await using var app = await StartAsync("Development", static app => app.MapMosaikJobs("/jobs"));
        (string Query, string? PostedFrom, int Status)[] cases =
        [
            ("view=jobs&queue=other", null, 404), ("view=jobs&state=99", null, 400), ("view=jobs&state=Lost", null, 400), ("view=jobs&after=x", null, 400),
            ("view=job", null, 400), ("view=job&job=-1", null, 400), ("view=other", null, 400), ("view=outcome&action=pause", null, 400),
            ("action=pause", "same-site", 403), ("action=pause", "cross-site", 403), ("action=other", "same-origin", 400),
            ("action=remove&state=Waiting", "same-origin", 400), ("action=requeue&state=Completed&job=1", "same-origin", 400),
            ("action=trigger-schedule", "same-origin", 400), ($"action=pause&group={new string('g', 65)}", "same-origin", 400),
        ];
        foreach (var expected in cases)
            Assert.Equal(expected, expected with { Status = (await SendAsync(app, $"/jobs?{expected.Query}", Local, expected.PostedFrom)).StatusCode });
    }

    private static async Task<HttpResponse> SendAsync(WebApplication app, string address, string from = Local, string? postedFrom = null) =>
        (await app.GetTestServer().SendAsync(context =>
        {
            var (uri, request) = (new Uri($"http://localhost{address}"), context.Request);
            (request.Path, request.QueryString, context.Connection.RemoteIpAddress) = (uri.AbsolutePath, new QueryString(uri.Query), IPAddress.Parse(from));
            if (postedFrom is not null)
                (request.Method, request.Headers["Sec-Fetch-Site"]) = ("POST", postedFrom);
        })).Response;

    private static async Task<WebApplication> StartAsync(string environment, Action<WebApplication> map)
    {
        var builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { EnvironmentName = environment });
        builder.WebHost.UseTestServer();
        builder.Logging.ClearProviders();
        builder.Configuration.AddInMemoryCollection([new("Mosaik:Listen", "127.0.0.1:0"), new("Mosaik:Replicas", "1")]);
        builder.Services.AddAuthorization().AddProtocolNode("access", Hosts.FastShutdown).AddMap<string, string>("secrets").AddWorkQueue<string>("mail");
        var app = builder.Build();
        map(app);
        await app.StartAsync();
        return app;
    }
}
