using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Tests;

public sealed class DataTests : IDisposable
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("mosaik-hosting-");

    public void Dispose() => _data.Delete(recursive: true);

    [Fact]
    public async Task A_group_outlives_its_host_and_readiness_says_when_its_folder_cannot_be_used()
    {
        for (var run = 1; run <= 2; run++)
        {
            var host = Build();
            await host.StartAsync();
            var group = host.Services.GetRequiredService<Group<int, Unit, int, int>>();
            await group.When.Online();
            Assert.Equal(run * 5, (await group.ExecuteAsync(5)).Reply);
            await Hosts.StopAsync(host);
        }

        var folders = Directory.GetDirectories(Path.Combine(_data.FullName, "groups"));
        Assert.Equal(2, folders.Length);
        foreach (var folder in folders)
            await File.WriteAllTextAsync(Path.Combine(folder, "group"), "format: 2\n");
        using var older = Build();
        await older.StartAsync();
        await Assert.ThrowsAsync<GroupTerminatedException>(() => older.Services.GetRequiredService<Group<int, Unit, int, int>>().Completion);
        await Assert.ThrowsAsync<GroupTerminatedException>(() => older.Services.GetRequiredService<Map<string, int>>().Completion);
        Assert.Equal(
            "The group \"counter\" has stopped on this node: a newer version of Mosaik has written its directory. Run that version. "
            + "The map \"stock\" has stopped on this node: a newer version of Mosaik has written its directory. Run that version.",
            (await Hosts.CheckAsync(older, "ready")).Entries["mosaik-ready"].Description);

        IHost Build() => Hosts.Build(
            static s => s.AddMosaik("shop", Hosts.FastShutdown).AddGroup("counter", static _ => new Counter(), Hosts.FastElection).AddMap<string, int>("stock"),
            "DataDirectory=" + _data.FullName, "Groups:counter:Key=" + Hosts.GroupKey, "Groups:counter:Safety=Majority:1");
    }

    [Fact]
    public async Task Readiness_says_which_voters_are_missing()
    {
        using var host = Hosts.Build(
            static s => s.AddMosaik("shop", Hosts.FastShutdown).AddGroup("jobs", key: GroupKey.Generate()).AddMap<string, int>("stock"),
            "Groups:jobs:Safety=Majority:3:10", "Collections:stock:Safety=Majority:3", "Collections:stock:AllowBootstrap=no");
        await host.StartAsync();
        var (jobs, stock) = (host.Services.GetRequiredService<Group<Unit, Unit, Unit>>(), host.Services.GetRequiredService<Map<string, int>>());
        using var patience = new CancellationTokenSource(BusyMachine.Timeout);
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(10));
        while (jobs.MissingVoters is null || stock.MissingVoters is null)
            await timer.WaitForNextTickAsync(patience.Token);

        Assert.StartsWith(
            "The group \"jobs\" has no leader: 1 of the 6 voters needed to bootstrap the group are reachable. "
            + "The map \"stock\" has no leader: this member has no data and is not allowed to bootstrap the group",
            (await Hosts.CheckAsync(host, "ready")).Entries["mosaik-ready"].Description,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task Settings_control_persistence_and_data_directories()
    {
        var (one, two) = (SecretKey.FromText("one").PeerId, SecretKey.FromText("two").PeerId);
        (GroupOptions? group, CollectionOptions? collection) = (null, null);
        var host = Hosts.Build(
            s =>
            {
                s.AddMosaik("shop", Hosts.FastShutdown).AddGroup("jobs", o => group = o, GroupKey.Generate()).AddMap<string, int>("stock", o => collection = o);
                s.AddKeyedMosaik("groups", configure: Hosts.FastShutdown);
                s.AddKeyedMosaik("apart", configure: Hosts.FastShutdown);
            },
            "DataDirectory=" + _data.FullName, "Networks:apart:DataDirectory=" + Path.Combine(_data.FullName, "elsewhere"),
            "Networks:groups:Listen=127.0.0.1:0", "Networks:apart:Listen=127.0.0.1:0",
            $"Groups:jobs:Safety=strict: {one}, {two}", "Groups:jobs:IsStored=yes", "Groups:jobs:AllowBootstrap=false", "Collections:stock:IsStored=false");
        await host.StartAsync();
        await Hosts.StopAsync(host);

        Assert.Equal((Safety.Strict(one, two), true, false), (group!.Safety, group.IsStored, group.AllowBootstrap));
        Assert.Equal((false, true), (collection!.IsStored, collection.AllowBootstrap));
        Assert.All((string[])["node", "networks/groups/node", "elsewhere/node"], name => Assert.True(File.Exists(Path.Combine(_data.FullName, name)), name));
    }

    [Fact]
    public async Task Bootstrapping_is_disabled_by_the_setting()
    {
        (GroupOptions? group, CollectionOptions? collection) = (null, null);
        var host = Hosts.Build(
            s => s.AddMosaik("shop", Hosts.FastShutdown)
                .AddGroup("jobs", o => group = o, GroupKey.Generate())
                .AddMap<string, int>("stock", o => collection = o),
            "Groups:jobs:AllowBootstrap=false", "Collections:stock:AllowBootstrap=false");
        await host.StartAsync();
        await Hosts.StopAsync(host);

        Assert.Equal((false, false), (group!.AllowBootstrap, collection!.AllowBootstrap));
    }

    [Theory, InlineData("MayFound"), InlineData("Stored")]
    public async Task A_removed_setting_is_rejected(string name)
    {
        var host = Hosts.Build(
            static s => s.AddMosaik("shop", Hosts.FastShutdown).AddMap<string, int>("stock"),
            $"Collections:stock:{name}=false");
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(
            () => host.StartAsync(TestContext.Current.CancellationToken));
        await Hosts.StopAsync(host);

        Assert.StartsWith($"Mosaik:Collections:stock:{name} is not a known setting", error.Message, StringComparison.Ordinal);
    }
}
