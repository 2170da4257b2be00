using System.Net;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;

namespace Mosaik.Hosting.Tests;

/// <summary>What the health checks of a host add to the readiness of its node.</summary>
public sealed class ReadinessTests
{
    [Fact]
    public async Task A_collection_on_the_injected_network_affects_readiness_and_a_setting_can_opt_out()
    {
        using var host = Hosts.Build(
            static s => s.AddMosaik("shop", Hosts.FastShutdown).AddMap<string, int>("optional"), "Replicas=3", "Collections:optional:AffectsReadiness=false");
        await host.StartAsync();
        Assert.Equal(HealthStatus.Healthy, (await Hosts.CheckAsync(host, "ready")).Status);

        host.Services.GetRequiredService<Network>().Collections.Set<int>("own");
        var report = await Hosts.CheckAsync(host, "ready");
        Assert.Equal(HealthStatus.Unhealthy, report.Status);
        Assert.StartsWith("The set \"own\" ", report.Entries["mosaik-ready"].Description, StringComparison.Ordinal);
        await Hosts.StopAsync(host);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_replica_is_not_ready_before_its_configuration_has_the_live_settings(bool catchesUpBeforeStart)
    {
        using var first = Hosts.Build(static s => s.AddMosaik("shop", Hosts.FastShutdown).AddMap<string, string>("settings"), "Replicas=1");
        await first.StartAsync();
        await first.Services.GetRequiredService<Map<string, string>>().SetAsync("Checkout:Enabled", "false");

        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddInMemoryCollection([new("Mosaik:Listen", "127.0.0.1:0"), new("Mosaik:Replicas", "1"), new("Mosaik:Peers", Hosts.AddressOf(first))])
            .AddMosaik(configure: static options => options with { AllowBootstrap = false });
        var mosaik = builder.Services.AddProtocolNode("shop", Hosts.FastShutdown);
        if (catchesUpBeforeStart)
            mosaik.AddMap<string, string>("settings", static options => options with { AllowBootstrap = false });
        using var second = builder.Build();
        if (catchesUpBeforeStart)
            await BusyMachine.UntilAsync(() => second.Services.GetRequiredService<Map<string, string>>().Count == 1);
        using var release = new ManualResetEventSlim();
        using var slowListener = ((IConfiguration)builder.Configuration).GetReloadToken()
            .RegisterChangeCallback(_ => release.Wait(BusyMachine.Timeout), null);
        await second.StartAsync();
        try
        {
            await BusyMachine.UntilAsync(() => second.Services.GetRequiredService<Network>().CheckReadiness().IsReady);
            Assert.Equal("The live settings \"settings\" have not been applied yet.", (await Hosts.CheckAsync(second, "ready")).Entries["mosaik-ready"].Description);
        }
        finally
        {
            release.Set();
        }

        await BusyMachine.UntilAsync(async () => (await Hosts.CheckAsync(second, "ready")).Status == HealthStatus.Healthy);
        Assert.Equal("false", builder.Configuration["Checkout:Enabled"]);
        await Hosts.StopAsync(second);
        await Hosts.StopAsync(first);
    }

    [Fact]
    public async Task The_probes_are_exempt_from_a_fallback_policy_but_not_from_an_explicit_rule()
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseTestServer();
        builder.Configuration.AddInMemoryCollection([new("Mosaik:Listen", "127.0.0.1:0"), new("Mosaik:Replicas", "1"), new("Mosaik:Key", Hosts.GroupKey)]);
        builder.Services.AddRouting().AddProtocolNode("shop", Hosts.FastShutdown);
        builder.Services.AddDataProtection().UseEphemeralDataProtectionProvider();
        builder.Services.AddAuthentication().AddBearerToken();
        builder.Services.AddAuthorizationBuilder().SetFallbackPolicy(new AuthorizationPolicyBuilder().RequireAuthenticatedUser().Build());
        await using var app = builder.Build();
        app.MapMosaikHealthChecks();
        app.MapMosaikHealthChecks("/explicit/live", "/explicit/ready").RequireAuthorization();
        app.MapGroup("/group").RequireAuthorization().MapMosaikHealthChecks();
        app.MapGet("/orders", static () => "orders");
        await app.StartAsync();

        using var client = app.GetTestClient();
        await BusyMachine.UntilAsync(async () => await GetStatusAsync("/ready") == HttpStatusCode.OK);
        Assert.Equal(HttpStatusCode.OK, await GetStatusAsync("/live"));
        foreach (var path in (string[])["/orders", "/explicit/live", "/explicit/ready", "/group/live", "/group/ready"])
            Assert.Equal(HttpStatusCode.Unauthorized, await GetStatusAsync(path));
        await app.StopAsync();

        async Task<HttpStatusCode> GetStatusAsync(string path)
        {
            using var response = await client.GetAsync(path);
            return response.StatusCode;
        }
    }

    [Fact, Slow]
    public async Task The_first_replica_of_a_release_with_Data_Protection_is_ready_and_answers_503()
    {
        using var old = Hosts.Build(static s => s.AddMosaik("shop", Hosts.FastShutdown).AddMap<string, int>("stock"), "Replicas=2", "Key=" + Hosts.GroupKey);
        await old.StartAsync();
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseTestServer();
        builder.Configuration.AddInMemoryCollection(
            [new("Mosaik:Listen", "127.0.0.1:0"), new("Mosaik:Replicas", "2"), new("Mosaik:Key", Hosts.GroupKey), new("Mosaik:Peers", Hosts.AddressOf(old))]);
        builder.Services.AddRouting().AddProtocolNode("shop", Hosts.FastShutdown).AddMap<string, int>("stock");
        builder.Services.AddDataProtection().PersistKeysToMosaik(configure: static options => options with { IsStored = false });
        await using var app = builder.Build();
        app.UseMosaikExceptionHandler();
        app.MapMosaikHealthChecks();
        app.MapGet("/cookie", static (IDataProtectionProvider keys) => keys.CreateProtector("login").Protect("valid"));
        await app.StartAsync();

        await BusyMachine.UntilAsync(async () => (await app.GetTestClient().GetAsync("/ready")).IsSuccessStatusCode);
        var checks = (await Hosts.CheckAsync(app, "ready")).Entries;
        Assert.StartsWith("The map \"data-protection\" has not been bootstrapped", checks["mosaik-keys"].Description, StringComparison.Ordinal);
        Assert.Equal(checks["mosaik-keys"].Description, checks["mosaik-ready"].Description);
        using var answer = await app.GetTestClient().GetAsync("/cookie");
        Assert.Equal(HttpStatusCode.ServiceUnavailable, answer.StatusCode);
        await app.StopAsync();
        await Hosts.StopAsync(old);
    }
}
