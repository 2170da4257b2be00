using System.Security.Cryptography;
using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>Revocation and migration of Data Protection keys.</summary>
public sealed class DataProtectionTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-keys-");

    private DirectoryInfo Previous => _folder.CreateSubdirectory("previous");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public async Task The_first_operation_after_a_revocation_has_arrived_rejects_the_key()
    {
        using var first = Server("a", static _ => { });
        using var second = Server("b", static _ => { }, "Replicas=1", $"Peers={Hosts.AddressOf(first)}");
        await first.StartAsync();
        await second.StartAsync();
        var (here, there) = (first.Services.GetRequiredService<IKeyManager>(), second.Services.GetRequiredService<IKeyManager>());
        for (var round = 0; round < 5; round++)
        {
            var cookie = ProtectorOf(second.Services).Protect("ann");
            await BusyMachine.UntilAsync(() => here.GetAllKeys().Count == there.GetAllKeys().Count);
            var old = here.GetAllKeys().Where(static key => !key.IsRevoked).Select(static key => key.KeyId).ToList();
            var next = here.CreateNewKey(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(90));
            old.ForEach(id => here.RevokeKey(id));
            await BusyMachine.UntilAsync(() => there.GetAllKeys().Where(static key => !key.IsRevoked).Select(static key => key.KeyId).SequenceEqual([next.KeyId]));
            Assert.All([first, second], host => Assert.Throws<CryptographicException>(() => ProtectorOf(host.Services).Unprotect(cookie)));
        }

        await Task.WhenAll(first.StopAsync(), second.StopAsync());
    }

    [Fact]
    public async Task Cookies_survive_a_migration_and_its_rollback()
    {
        var before = WithPreviousRelease(static protector => protector.Protect("before"));
        using (var early = Server("early", Import, "Replicas=3"))
        {
            await early.StartAsync();
            Assert.Equal("before", ProtectorOf(early.Services).Unprotect(before)); // the map has no quorum
            await early.StopAsync();
        }

        string during;
        using (var migrating = Server("a", Import))
        {
            await migrating.StartAsync();
            migrating.Services.GetRequiredService<IKeyManager>().CreateNewKey(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(90));
            during = ProtectorOf(migrating.Services).Protect("during");
            await using (var map = migrating.Services.GetRequiredService<Network>().Collections.Map<string, string>("data-protection"))
                await BusyMachine.UntilAsync(() => map.Count == 2);
            await migrating.StopAsync();
        }

        Assert.Equal("during", WithPreviousRelease(protector => protector.Unprotect(during)));
        using var after = Server("a", static _ => { });
        await after.StartAsync();
        Assert.Equal(("before", "during"), (ProtectorOf(after.Services).Unprotect(before), ProtectorOf(after.Services).Unprotect(during)));
        await after.StopAsync();

        void Import(IDataProtectionBuilder protection) => protection.PersistKeysToFileSystem(Previous).ImportExistingKeys();
    }

    [Fact, Slow]
    public async Task A_new_map_adopts_the_keys_of_the_repository_that_it_overrides()
    {
        var (cookie, log) = (WithPreviousRelease(static protector => protector.Protect("ann")), new CapturedLog());
        using var old = Hosts.Build(static services => services.AddMosaik("shop", Hosts.FastShutdown), "Replicas=3", $"Key={Hosts.GroupKey}");
        await old.StartAsync();
        foreach (var (replicas, peer) in new[] { (3, Hosts.AddressOf(old)), (1, "") })
        {
            using var host = Hosts.Build(
                services => services.AddSingleton<ILoggerProvider>(log).AddMosaik("shop", Hosts.FastShutdown).Services.AddDataProtection().SetApplicationName("shop")
                    .PersistKeysToFileSystem(Previous).PersistKeysToMosaik(configure: static o => o with { WriteTimeout = BusyMachine.Timeout }),
                $"Replicas={replicas}", $"Peers={peer}", $"Key={Hosts.GroupKey}", $"DataDirectory={Path.Combine(_folder.FullName, $"{replicas}")}");
            await host.StartAsync();
            Assert.Equal("ann", ProtectorOf(host.Services).Unprotect(cookie));
            if (replicas == 1)
                await log.UntilAsync("Copied 1");
            await host.StopAsync();
        }

        Assert.Contains(log.Warnings, static line => line.Contains("Add ImportExistingKeys()"));
        using var after = Server("1", static _ => { });
        await after.StartAsync();
        Assert.Equal("ann", ProtectorOf(after.Services).Unprotect(cookie));
        await after.StopAsync();
    }

    [Fact]
    public async Task A_new_map_gets_no_key_while_the_repository_that_it_overrides_is_unreadable()
    {
        var (cookie, log) = (WithPreviousRelease(static protector => protector.Protect("ann")), new CapturedLog());
        var previous = new RemoteRepository(Previous) { IsDown = true };
        using (var host = Build())
        {
            await host.StartAsync();
            var error = Assert.Throws<CryptographicException>(() => ProtectorOf(host.Services).Protect("bob"));
            Assert.Contains("remove the call that configures it", error.InnerException?.Message);
            previous.IsDown = false;
            Assert.Equal("ann", ProtectorOf(host.Services).Unprotect(cookie));
            await log.UntilAsync("Copied 1");
            await host.StopAsync();
        }

        previous.IsDown = true; // a map that has keys no longer needs that repository
        using var restarted = Build();
        await restarted.StartAsync();
        Assert.Equal("ann", ProtectorOf(restarted.Services).Unprotect(cookie));
        await restarted.StopAsync();

        IHost Build() => Hosts.Build(
            services => services.AddSingleton<ILoggerProvider>(log).AddMosaik("shop", Hosts.FastShutdown).Services.AddDataProtection().SetApplicationName("shop")
                .AddKeyManagementOptions(options => options.XmlRepository = previous).PersistKeysToMosaik(configure: static o => o with { WriteTimeout = BusyMachine.Timeout }),
            "Replicas=1", $"Key={Hosts.GroupKey}", $"DataDirectory={Path.Combine(_folder.FullName, "a")}");
    }

    [Fact]
    public async Task An_import_without_a_previous_repository_fails_the_start()
    {
        using var host = Server("a", static protection => protection.ImportExistingKeys());
        Assert.Contains("no previous key repository", (await Assert.ThrowsAsync<InvalidOperationException>(() => host.StartAsync())).Message);
    }

    [Fact]
    public async Task An_import_that_finds_no_keys_warns_and_does_not_report_the_new_key_as_copied()
    {
        var mistyped = new DirectoryInfo(Path.Combine(_folder.FullName, "mistyped"));
        var log = await LogOfRunAsync(protection => protection.PersistKeysToFileSystem(mistyped).ImportExistingKeys());
        Assert.Contains(mistyped.FullName, Assert.Single(log.Warnings, static line => line.Contains("ImportExistingKeys found no")));
        Assert.DoesNotContain(log, static line => line.Contains("Copied"));
    }

    [Fact]
    public async Task A_completed_import_does_not_warn_when_the_previous_repository_is_emptied()
    {
        WithPreviousRelease(static protector => protector.Protect("before"));
        var first = await LogOfRunAsync(protection => protection.PersistKeysToFileSystem(Previous).ImportExistingKeys());
        Previous.Delete(recursive: true);
        var second = await LogOfRunAsync(protection => protection.PersistKeysToFileSystem(Previous).ImportExistingKeys());
        Assert.Contains(first, static line => line.Contains("Copied 1"));
        Assert.DoesNotContain(first.Concat(second), static line => line.Contains("ImportExistingKeys"));
    }

    [Fact]
    public async Task A_repository_that_overrides_the_map_stays_in_use_with_a_warning()
    {
        var log = await LogOfRunAsync(protection => protection.PersistKeysToFileSystem(Previous), storesInMap: false);
        Assert.Contains(Previous.FullName, Assert.Single(log.Warnings, static line => line.Contains("Add ImportExistingKeys()")));
        Assert.NotEmpty(Previous.GetFiles());
        Assert.DoesNotContain(await LogOfRunAsync(static _ => { }), static line => line.Contains("ImportExistingKeys"));
    }

    /// <summary>Disposing the host waits for its imports, so the log is complete.</summary>
    private async Task<CapturedLog> LogOfRunAsync(Action<IDataProtectionBuilder> configure, bool storesInMap = true)
    {
        var log = new CapturedLog();
        using var host = Server("a", protection =>
        {
            protection.Services.AddSingleton<ILoggerProvider>(log);
            configure(protection);
        });
        await host.StartAsync();
        ProtectorOf(host.Services).Protect("ann");
        await using (var map = host.Services.GetRequiredService<Network>().Collections.Map<string, string>("data-protection"))
            await BusyMachine.UntilAsync(() => !storesInMap || (map.When.Online().IsMet && map.Count > 0));
        await host.StopAsync();
        return log;
    }

    private static IDataProtector ProtectorOf(IServiceProvider services) => services.GetDataProtector("login");

    private string WithPreviousRelease(Func<IDataProtector, string> use)
    {
        using var services = new ServiceCollection().AddDataProtection().SetApplicationName("shop").PersistKeysToFileSystem(Previous).Services.BuildServiceProvider();
        return use(ProtectorOf(services));
    }

    private IHost Server(string volume, Action<IDataProtectionBuilder> configure, params string[] settings) => Hosts.Build(
        services => configure(services.AddMosaik("shop", Hosts.FastShutdown).Services.AddDataProtection().SetApplicationName("shop")
            .PersistKeysToMosaik(configure: static o => o with { WriteTimeout = BusyMachine.Timeout })),
        ["Replicas=1", $"Key={Hosts.GroupKey}", $"DataDirectory={Path.Combine(_folder.FullName, volume)}", .. settings]);

    private sealed class RemoteRepository(DirectoryInfo directory) : FileSystemXmlRepository(directory, NullLoggerFactory.Instance)
    {
        public bool IsDown { get; set; }

        public override IReadOnlyCollection<XElement> GetAllElements() => IsDown ? throw new IOException("The server is down.") : base.GetAllElements();
    }
}
