using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Backups;

/// <summary>A destination must be mounted, must last, and must hold all stored groups.</summary>
public sealed class BackupDestinationTests : IDisposable
{
    private readonly DirectoryInfo _store = Directory.CreateTempSubdirectory(), _data = Directory.CreateTempSubdirectory();
    private readonly SimulatedWorld _world = new()
    {
        CompleteOptions = static options => options.Origin.Section is null ? ProtocolNode.Configure(options) : options, // see ApplySafeDefaults
    };

    private NetworkOptions Options => new()
    {
        Replicas = 1,
        Backup = new Uri(_store.FullName).AbsoluteUri,
        DataDirectory = _data.FullName,
        SecretKey = SecretKey.FromText("the stored node"),
    };

    public void Dispose()
    {
        _world.Dispose();
        _store.Delete(recursive: true);
        _data.Delete(recursive: true);
    }

    [Theory, InlineData(""), InlineData("/shop")]
    public void An_empty_mount_point_is_not_a_first_deployment(string path) => _world.Run(async () =>
    {
        var options = ApplySafeDefaults(Options with { Backup = Options.Backup + path, Allow = Allowances.TemporaryDirectory });
        var marker = Path.Combine(_store.FullName, "mosaik-backup");
        await using var node = await _world.StartAsync("shop", options);
        var map = node.Collections.Map<int, int>("orders");
        await WaitAsync();
        Assert.False(node.CheckReadiness().IsReady);
        Assert.Contains(marker, map.MissingVoters, StringComparison.Ordinal);
        Assert.Empty(_store.GetFileSystemInfos());

        _store.CreateSubdirectory("lost+found");
        _store.CreateSubdirectory("archive");
        await WaitAsync();
        Assert.False(node.CheckReadiness().IsReady);

        File.Create(marker).Dispose();
        await map.When.Online();
        await map.SetAsync(1, 1);
        await WaitAsync();

        // An existing backup needs no marker.
        File.Delete(marker);
        await node.Collections.Map<int, int>("stock").SetAsync(1, 1);
        await WaitAsync();
        Assert.Empty(GetFindings(node));
    });

    [Fact]
    public void A_marked_volume_is_used() => _world.Run(async () =>
    {
        File.Create(Path.Combine(_store.FullName, "mosaik-backup")).Dispose();
        var options = Options with { Backup = Options.Backup + "/shop", Allow = Allowances.TemporaryDirectory };
        await using var node = await _world.StartAsync("shop", ApplySafeDefaults(options));
        await node.Collections.Map<int, int>("orders").SetAsync(1, 1);
        await WaitAsync();
        Assert.True(node.CheckReadiness().IsReady);
        Assert.Empty(GetFindings(node));
    });

    [Theory, InlineData("data/"), InlineData("volumes/1")]
    public void A_backup_beside_the_data_directory_needs_no_marker(string data) => _world.Run(async () =>
    {
        var options = Options with { Backup = Options.Backup + "/shop", DataDirectory = Path.Combine(_store.FullName, data), Allow = Allowances.TemporaryDirectory };
        await using var node = await _world.StartAsync("shop", ApplySafeDefaults(options));
        await node.Collections.Map<int, int>("orders").SetAsync(1, 1);
        await WaitAsync();
        Assert.Empty(GetFindings(node));
    });

    [Fact]
    public void RestoreFrom_refuses_a_snapshot_that_exceeds_the_quota() => _world.Run(async () =>
    {
        await using (var original = await _world.StartAsync("shop", Options))
        {
            await original.Collections.Map<int, byte[]>("orders").SetAsync(1, new byte[1_500_000]);
            await WaitAsync();
        }

        await using var node = await _world.StartAsync("shop", new() { Replicas = 1, RestoreFrom = Options.Backup, MemoryQuota = "1MiB" });
        node.Collections.Map<int, byte[]>("orders");
        await WaitAsync();
        Assert.Contains("raise Mosaik:MemoryQuota", Assert.Single(GetFindings(node)).Cause, StringComparison.Ordinal);
    });

    [Fact]
    public void A_backup_inside_the_data_directory_is_refused_unless_it_exists()
    {
        var path = _data.CreateSubdirectory("backup").FullName;
        var options = Options with { Backup = new Uri(path).AbsoluteUri };
        Assert.Contains("inside DataDirectory", Assert.Throws<MosaikConfigurationException>(() => ApplySafeDefaults(options)).Message, StringComparison.Ordinal);
        Assert.DoesNotContain("inside", GetRefusal(Options with { Backup = new Uri(_data.FullName + "-backup").AbsoluteUri }), StringComparison.Ordinal);

        File.Create(Path.Combine(path, BackupNames.OwnerObject)).Dispose();
        Assert.DoesNotContain("inside", GetRefusal(options), StringComparison.Ordinal);
        _world.Run(async () =>
        {
            await using var node = await _world.StartAsync("shop", ApplySafeDefaults(options, hasDurableGroups: false));
            Assert.Equal("backup-temporary", Assert.Single(GetFindings(node)).Code);
        });

        // The test's own directory may be on a temporary file system, which is refused for that reason.
        static string GetRefusal(NetworkOptions options) => Record.Exception(() => ApplySafeDefaults(options))?.Message ?? "";
    }

    [Fact]
    public void A_stored_group_is_reported_until_it_has_been_backed_up() => _world.Run(async () =>
    {
        await using (var node = await _world.StartAsync("shop", Options with { Backup = null }))
        {
            await node.Collections.Map<int, int>("archive").SetAsync(1, 1);
            await node.Collections.Map<int, int>("unused").When.Online();
        }

        await using (var node = await _world.StartAsync("shop", Options))
        {
            await WaitAsync();
            Assert.StartsWith("\"archive\": no replica", Assert.Single(GetFindings(node)).Cause, StringComparison.Ordinal);
            node.Collections.Map<int, int>("archive");
            await WaitAsync();
            Assert.Empty(GetFindings(node));
        }

        await using var restarted = await _world.StartAsync("shop", Options);
        await WaitAsync();
        Assert.Empty(GetFindings(restarted));
    });

    [Fact]
    public void A_verification_reads_only_the_selected_group_and_period() => _world.Run(async () =>
    {
        await using var node = await _world.StartAsync("shop", Options with { AdjustBackup = static backup => backup with { Limits = new() { SnapshotThresholdBytes = 1 } } });
        await node.Collections.Map<int, int>("orders").SetAsync(1, 1);
        await WaitAsync();
        Assert.Single(_store.GetFiles("*-00000000", SearchOption.AllDirectories)).Delete();
        await node.Collections.Map<int, int>("orders").SetAsync(1, 2);
        await node.Collections.Map<int, int>("stock").SetAsync(1, 1);
        await WaitAsync();

        var reader = Assert.IsType<BackupReader>(node.Groups.Context.Backup?.Destination);
        var query = new BackupQuery(VerifiesData: true, "orders");
        Assert.NotEmpty(Assert.Single(await reader.DescribeAllAsync(query, default)).Problems);
        Assert.Empty(Assert.Single(await reader.DescribeAllAsync(query with { Since = _world.Time.GetUtcNow() }, default)).Problems);
    });

    [Theory, InlineData(0.5), InlineData(61)]
    public void An_interval_outside_its_range_is_refused(double seconds) => Assert.Contains(
        "BackupInterval must be",
        Assert.Throws<MosaikConfigurationException>(() => (Options with { BackupInterval = TimeSpan.FromSeconds(seconds) }).ParseBackupSettings()).Message,
        StringComparison.Ordinal);

    private static NetworkOptions ApplySafeDefaults(NetworkOptions options, bool hasDurableGroups = true) =>
        ClusterRequirements.Apply(options with
        {
            Allow = options.Allow | Allowances.OpenNetwork,
            Origin = new() { Section = "Mosaik", FindStorageRules = () => hasDurableGroups ? ClusterRequirements.StorageRules : Allowances.None },
        });

    private static IEnumerable<Finding> GetFindings(Network node) => Assert.IsType<NodeBackup>(node.Groups.Context.Backup).GetFindings();

    private Task WaitAsync() => _world.DelayAsync(TimeSpan.FromSeconds(130));
}
