using System.Net;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Tests;

/// <summary>The error responses and health endpoints of a replica in ASP.NET Core.</summary>
public sealed class WebTests : IDisposable
{
    private readonly CapturedLog _lines = new();

    public void Dispose() => _lines.Dispose();

    [Theory]
    [InlineData("POST", "/refused", true, false)]
    [InlineData("POST", "/unknown", false, false)]
    [InlineData("POST", "/unknown", false, true)]
    [InlineData("PUT", "/unknown", true, false)]
    [InlineData("GET", "/ended", true, false)]
    public async Task A_transient_error_is_503_with_RetryAfter_only_if_a_retry_is_safe(string method, string path, bool isSafe, bool hasOwnForm)
    {
        await using var app = await StartAsync(s =>
        {
            if (hasOwnForm)
                s.AddProblemDetails(static o => o.CustomizeProblemDetails = static c => c.ProblemDetails.Instance = "own");
        });
        using var request = new HttpRequestMessage(new HttpMethod(method), path);
        using var answer = await app.GetTestClient().SendAsync(request);

        Assert.Equal(HttpStatusCode.ServiceUnavailable, answer.StatusCode);
        Assert.Equal(isSafe ? TimeSpan.FromSeconds(1) : null, answer.Headers.RetryAfter?.Delta);
        Assert.Equal("application/problem+json", answer.Content.Headers.ContentType?.MediaType);
        using var problem = JsonDocument.Parse(await answer.Content.ReadAsStringAsync());
        Assert.Equal(isSafe, problem.RootElement.GetProperty("safeToRepeat").GetBoolean());
        Assert.Equal(hasOwnForm, problem.RootElement.TryGetProperty("instance", out _));
    }

    [Fact]
    public async Task A_duplicate_key_is_409()
    {
        await using var app = await StartAsync();
        using var answer = await app.GetTestClient().GetAsync("/duplicate");
        Assert.Equal(HttpStatusCode.Conflict, answer.StatusCode);
        Assert.Equal("""{"title":"Conflict","status":409,"detail":"The value of Email is already in use."}""", await answer.Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task Other_errors_propagate()
    {
        await using var app = await StartAsync();
        await Assert.ThrowsAsync<Failure>(() => app.GetTestClient().GetAsync("/wrong"));
    }

    [Fact]
    public async Task A_replica_that_waits_for_a_leader_tells_only_its_log_why_and_logs_no_error()
    {
        await using var app = await StartAsync(safety: "Majority:2");
        using var ready = await app.GetTestClient().GetAsync("/ready");

        Assert.Equal(HttpStatusCode.ServiceUnavailable, ready.StatusCode);
        Assert.Equal("Unhealthy: the replica's log has the reason (event 7110).", await ready.Content.ReadAsStringAsync());
        Assert.Contains(_lines, static line => line.StartsWith("This replica is not ready: The group \"counter\" has no leader", StringComparison.Ordinal));
        Assert.DoesNotContain(_lines.Warnings, static line => line.StartsWith("This replica is not ready", StringComparison.Ordinal));
        Assert.Equal("Healthy", await app.GetTestClient().GetStringAsync("/live"));
        Assert.DoesNotContain(_lines.Warnings, static line => line.Contains("Health check", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Application_health_checks_also_affect_readiness()
    {
        var own = HealthCheckResult.Unhealthy();
        await using var app = await StartAsync(s => s.AddHealthChecks().AddCheck("database", () => own, ["ready"]));
        await app.Services.GetRequiredService<Group<int, Unit, int, int>>().When.Online();

        using var ready = await app.GetTestClient().GetAsync("/ready");
        Assert.Equal(HttpStatusCode.ServiceUnavailable, ready.StatusCode);
        own = HealthCheckResult.Healthy();
        Assert.Equal("Healthy", await app.GetTestClient().GetStringAsync("/ready"));
    }

    private async Task<WebApplication> StartAsync(Action<IServiceCollection>? add = null, string safety = "Available")
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseTestServer();
        builder.Configuration.AddInMemoryCollection([new("Mosaik:Listen", "127.0.0.1:0"), new("Mosaik:Groups:counter:Safety", safety)]);
        builder.Services.AddRouting().AddSingleton<ILoggerProvider>(_lines)
            .AddProtocolNode("shop", Hosts.FastShutdown).AddGroup("counter", static _ => new Counter(), Hosts.FastElection, GroupKey.Generate());
        add?.Invoke(builder.Services);
        var app = builder.Build();
        app.UseMosaikExceptionHandler();
        app.MapMosaikHealthChecks();
        var group = app.Services.GetRequiredService<Group<int, Unit, int, int>>();
        app.Map("/refused", static Task (HttpContext _) => throw new Failure(isTransient: true, isSafe: true));
        app.Map("/unknown", static Task (HttpContext _) => throw new Failure(isTransient: true, isSafe: false));
        app.Map("/wrong", static Task (HttpContext _) => throw new Failure(isTransient: false, isSafe: false));
        app.MapGet("/duplicate", static void () => throw new Collections.DuplicateKeyException("main", "customers", "Email"));
        app.Map("/ended", async (HttpContext context) =>
        {
            await app.Services.GetRequiredService<Network>().DisposeAsync();
            await group.ExecuteAsync(1, context.RequestAborted);
        });
        await app.StartAsync();
        return app;
    }

    private sealed class Failure(bool isTransient, bool isSafe) : MosaikException("as the test wants it")
    {
        public override bool IsTransient => isTransient;

        public override bool IsSafeToRepeat => isSafe;
    }
}
