using System.Security.Claims;
using System.Security.Cryptography;
using Microsoft.AspNetCore.Authentication;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Mosaik.Collections;
using Mosaik.Networking;

namespace Mosaik.Hosting.Tests.Web.Caching;

/// <summary>A browser whose requests go to any of three servers keeps its session and its login.</summary>
public sealed class SessionTests
{
    private static readonly string[] Durable = ["DataDirectory={dir}", "Replicas=3", "Key=a key that only these tests have"];

    [Fact]
    public async Task Session_and_login_outlive_a_killed_server_and_a_rolling_restart()
    {
        await using var farm = await Shop().StartAsync();
        await WaitForCacheMembersAsync(farm);
        Assert.All(farm.All<IKeyManager>(), static keys => Assert.Single(keys.GetAllKeys()));
        Assert.DoesNotContain(farm.Lines, static line => line.Contains("so it appears empty", StringComparison.Ordinal));
        await farm.GetAsync(0, "/login/ann");
        var visits = 0;
        await VisitAsync(0, 1, 2, 0, 2, 1);

        await farm.StopAsync(1, isKilled: true);
        await VisitAsync(0, 2);
        await farm.StartAsync(1);

        // Nobody reads the session while all three are replaced.
        for (var replica = 0; replica < 3; replica++)
        {
            await WaitForCacheMembersAsync(farm);
            await farm.StopAsync(replica);
            await farm.StartAsync(replica);
        }

        await WaitForCacheMembersAsync(farm);
        await VisitAsync(2, 1, 0);

        async Task VisitAsync(params int[] replicas)
        {
            foreach (var replica in replicas)
                Assert.Equal($"ann {++visits}", await farm.GetAsync(replica, "/visit"));
        }
    }

    [Fact, Slow]
    public async Task A_server_reads_cookies_from_its_own_disk_after_all_were_killed()
    {
        await using var farm = await Shop().StartAsync();
        await farm.GetAsync(0, "/login/ann");
        await BusyMachine.UntilAsync(() => farm.All<IKeyManager>().All(static keys => keys.GetAllKeys().Count == 1));
        for (var replica = 0; replica < 3; replica++)
            await farm.StopAsync(replica, isKilled: true);
        await farm.LaunchAsync(2);
        Assert.Equal("ann 1", await farm.GetAsync(2, "/visit"));
        Assert.False(farm.Service<Network>(2).CheckReadiness().IsReady); // the map of the keys has no quorum
    }

    [Fact]
    public async Task Adding_revoking_and_deleting_keys_takes_effect_on_all_servers()
    {
        await using var farm = await Shop().StartAsync();
        var protectors = Array.ConvertAll(farm.All<IDataProtectionProvider>(), static p => p.CreateProtector("test"));
        var (old, keys, now) = (protectors[1].Protect("old"), farm.Service<IKeyManager>(0), DateTimeOffset.UtcNow);
        Assert.All(protectors, p => Assert.Equal("old", p.Unprotect(old)));

        var first = Assert.Single(keys.GetAllKeys());
        keys.CreateNewKey(now, now.AddDays(90));
        keys.RevokeKey(first.KeyId);
        await BusyMachine.UntilAsync(() => protectors.All(p => Record.Exception(() => p.Unprotect(old)) is CryptographicException));
        Assert.Equal("new", protectors[1].Unprotect(protectors[2].Protect("new")));

        Assert.True(((IDeletableKeyManager)keys).DeleteKeys(static key => key.IsRevoked));
        await BusyMachine.UntilAsync(() => farm.All<IKeyManager>().All(all => all.GetAllKeys().All(key => key.KeyId != first.KeyId)));
        Assert.NotEmpty(keys.GetAllKeys());
    }

    [Theory]
    [InlineData("Mosaik:DataDirectory", "Key=a key that only these tests have")]
    [InlineData("Mosaik:Key", "Collections:data-protection:IsStored=false")]
    public async Task Key_storage_requires_a_data_directory_and_a_network_key(string missing, string setting)
    {
        using var host = Hosts.Build(static s => s.AddMosaik("shop", Hosts.FastShutdown).Services.AddDataProtection().PersistKeysToMosaik(), setting);
        Assert.Equal(missing, (await Assert.ThrowsAsync<MosaikConfigurationException>(() => host.StartAsync())).Property);
    }

    [Fact]
    public async Task Both_sides_of_a_partition_stay_available_and_converge_afterwards()
    {
        await using var farm = await new Farm(static b => b.Services.AddMosaikCache()).StartAsync();
        var caches = farm.All<IDistributedCache>();
        await caches[0].SetStringAsync("kept", "1");
        await caches[0].SetStringAsync("removed", "1");
        await BusyMachine.UntilAsync(async () => await caches[2].GetStringAsync("removed") == "1");

        farm.SetIsolated(2, true);
        await caches[0].RemoveAsync("removed");
        await caches[2].SetStringAsync("alone", "1");
        Assert.Equal("1", await caches[2].GetStringAsync("removed"));
        farm.SetIsolated(2, false);

        foreach (var cache in caches)
        {
            await BusyMachine.UntilAsync(async () =>
                (await cache.GetStringAsync("kept"), await cache.GetStringAsync("removed"), await cache.GetStringAsync("alone")) == ("1", null, "1"));
        }
    }

    [Fact]
    public async Task A_cache_of_the_program_is_injected_and_copied_by_a_new_server()
    {
        using var first = Hosts.Build(static s => s.AddMosaik("shop", Hosts.FastShutdown).AddCache<int, string>("names"));
        await first.StartAsync();
        first.Services.GetRequiredService<Cache<int, string>>().Set(1, "ann");
        using var second = Hosts.Build(static s => s.AddMosaik("shop", Hosts.FastShutdown).AddCache<int, string>("names"), $"Peers={Hosts.AddressOf(first)}");
        await second.StartAsync();
        await BusyMachine.UntilAsync(async () => (await Hosts.CheckAsync(second, "ready")).Status == HealthStatus.Healthy);
        await BusyMachine.UntilAsync(() => second.Services.GetRequiredService<Cache<int, string>>().TryGetValue(1, out _));
    }

    [Fact]
    public void Without_a_node_the_error_says_what_to_call()
    {
        using var host = Hosts.Build(static s => s.AddMosaikCache());
        var error = Assert.Throws<InvalidOperationException>(host.Services.GetRequiredService<IDistributedCache>);
        Assert.Contains("AddMosaik(", error.Message, StringComparison.Ordinal);
    }

    /// <summary>Waits until all servers have joined the cache. On a busy machine, a server can be ready before that.</summary>
    internal static async Task WaitForCacheMembersAsync(Farm farm)
    {
        foreach (var node in farm.All<Network>())
        {
            await using var cache = node.Collections.Cache<string, byte[]>("distributed");
            await BusyMachine.UntilAsync(() => cache.Members.Count == 2);
        }
    }

    private static Farm Shop() => new(
        static builder =>
        {
            builder.Services.AddSession().AddMosaikCache(static o => o with { ResponseTimeout = TimeSpan.FromSeconds(30) });
            builder.Services.AddDataProtection().SetApplicationName("shop").PersistKeysToMosaik(configure: static o => o with { WriteTimeout = BusyMachine.Timeout });
            builder.Services.AddAuthentication().AddCookie();
        },
        static app =>
        {
            app.UseAuthentication().UseSession();
            app.MapGet("/login/{name}", static (string name, HttpContext context) =>
                context.SignInAsync(new ClaimsPrincipal(new ClaimsIdentity([new Claim(ClaimTypes.Name, name)], "test"))));
            app.MapGet("/visit", static async (HttpContext context) =>
            {
                var visits = (context.Session.GetInt32("visits") ?? 0) + 1;
                context.Session.SetInt32("visits", visits);
                await context.Session.CommitAsync();
                return $"{context.User.Identity?.Name} {visits}";
            });
        })
    { Settings = Durable };
}
