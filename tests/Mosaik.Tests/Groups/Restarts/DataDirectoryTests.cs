using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>Ownership and locking of a data directory, on the real file system.</summary>
public sealed class DataDirectoryTests : IDisposable
{
    private readonly GroupWorld _world = new();
    private readonly string _root = Directory.CreateTempSubdirectory("mosaik-data-").FullName;

    private string Data => Path.Combine(_root, "var", "data");

    public void Dispose()
    {
        _world.Dispose();
        Directory.Delete(_root, recursive: true);
    }

    [Fact]
    public void A_node_keeps_its_identity_and_its_groups() => _world.Run(async () =>
    {
        var node = await StartAsync();
        var group = node.Groups.Join(StoredWorld.Key, new Lines(usesSnapshots: false), new GroupOptions { IsStored = true });
        await group.When.Online();
        await group.ExecuteAsync("kept");
        await node.DisposeAsync();
        if (!OperatingSystem.IsWindows())
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(Path.Combine(Data, "key")));

        await using var again = await StartAsync();
        Assert.Equal(node.Local.Id, again.Local.Id);
        Assert.Equal("kept", (await again.Groups.Join(StoredWorld.Key, new Lines(usesSnapshots: false)).QueryAsync(default)).Result);
    });

    [Fact]
    public void A_directory_is_for_one_node_at_a_time() => _world.Run(async () =>
    {
        await using (await StartAsync())
            await RefusedAsync("in use", StartAsync());
        await (await StartAsync()).DisposeAsync();
    });

    [Fact]
    public void A_directory_belongs_to_one_key_and_one_network() => _world.Run(async () =>
    {
        var key = SecretKey.FromText("the first");
        await (await StartAsync(key)).DisposeAsync();
        Assert.False(File.Exists(Path.Combine(Data, "key")));
        await RefusedAsync($"belongs to node {key.PeerId}, but this node", StartAsync(SecretKey.FromText("another")));
        await RefusedAsync("does not contain its key", StartAsync());
        await RefusedAsync("belongs to network", StartAsync(key, "another"));
        await RefusedAsync("restore it (Mosaik:Network)", StartAsync(key, "another"));
        await (await StartAsync(key)).DisposeAsync();
    });

    [Fact]
    public void A_path_that_cannot_be_a_directory_is_named() => _world.Run(async () =>
    {
        File.WriteAllText(Path.Combine(_root, "var"), "a file");
        var error = await Assert.ThrowsAsync<StorageException>(() => StartAsync());
        Assert.Equal((Data, StorageProblem.Failed), (error.Path, error.Problem));
        Assert.Equal("NetworkOptions.DataDirectory", Assert.Throws<MosaikConfigurationException>(new NetworkOptions { DataDirectory = " " }.Validate).Property);
    });

    [Fact]
    public void A_group_that_has_to_be_stored_needs_a_directory() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var error = Assert.Throws<MosaikConfigurationException>(() => node.Groups.Join(StoredWorld.Key, new GroupOptions { IsStored = true }));
        Assert.Equal(nameof(GroupOptions.IsStored), error.Property);
    });

    private static async Task RefusedAsync(string reason, Task start)
    {
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => start);
        Assert.Equal("NetworkOptions.DataDirectory", error.Property);
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }

    private Task<Network> StartAsync(SecretKey? key = null, NetworkId? network = null) =>
        _world.Discovery.StartAsync(network: network, configure: options => options with { SecretKey = key, DataDirectory = Data });
}
