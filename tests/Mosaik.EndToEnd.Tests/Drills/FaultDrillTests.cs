namespace Mosaik.EndToEnd.Tests.Drills;

/// <summary>
/// Injects faults into real processes. The status must name each fault with its cause and its fix, and following the fix must restore the
/// service. eng/scenarios/drill runs these tests.
/// </summary>
/// <remarks>
/// The library prevents the following faults, so the drill cannot inject them. Other tests cover them:
/// <list type="bullet">
/// <item>Orleans reminders fail for minutes after their table has reached a quorum: <c>SiloTests</c>.</item>
/// <item>A full cluster cannot restart, or reading its data exhausts the heap: <c>CapacityTests</c>.</item>
/// <item>Votes move from replicas with disks to replicas without disks: <c>VoterSelectionTests</c>.</item>
/// <item>Serialization silently changes a value: <c>CorpusTests</c>.</item>
/// <item>Replicas that have a cluster id become ready and empty behind a firewall: <c>ClusterIdTests</c>.</item>
/// </list>
/// </remarks>
public sealed class FaultDrillTests
{
    [Fact(Explicit = true)]
    public async Task A_slow_start_and_a_rolling_update_log_no_warning()
    {
        await using var shop = new DrillCluster(3);
        await shop.StartAsync(1);
        await shop.StartAsync(2);
        await shop.DiagnoseAsync("bootstrap-pending", "needs 3 members, and 2 are present", "start 1 more replica", () => shop.StartAsync(3));
        for (var replica = 1; replica <= 3; replica++)
        {
            await shop.StartAsync(replica);
            await shop.SendAsync(replica, "ready", "verify");
        }

        Assert.True(shop.Warnings.Length == 0, shop.Warnings);
    }

    [Fact(Explicit = true)]
    public async Task Processes_fail()
    {
        await using var shop = new DrillCluster(3);
        await shop.StartAllAsync();
        await shop.KillAsync(3);
        await shop.DiagnoseAsync("node-down", "web-3: its port is closed", "Restart web-3.", () => shop.StartAsync(3));

        await shop[3].SignalAsync("STOP");
        await shop.DiagnoseAsync("node-down", "the process is paused or hung", "Resume a process that is paused", () => shop[3].SignalAsync("CONT"));

        await shop.StopAsync(3);
        await shop.DiagnoseAsync("voters-missing", "web-3 has left the network", "Start the missing replica", () => shop.StartAsync(3));

        await shop.KillAsync(2, 3);
        await shop.DiagnoseAsync("quorum-lost", "the processes have exited", "Restart web-2 and web-3 with their data directories", StartBothAsync);

        await shop.KillAsync(2, 3);
        Directory.Delete(shop.GetVolume(2), recursive: true);
        Directory.Delete(shop.GetVolume(3), recursive: true);
        await shop.DiagnoseAsync("quorum-lost", "2 of 3 voters", "If their disks are lost, keep web-1 running, and run 'mosaik cluster recover'", async () =>
        {
            await shop.SendAsync(1, "alone"); // the survivor refuses a recovery until its connections have timed out
            await shop.RunToolAsync("cluster", "recover", "--yes", "--group-key", "ledger");
            await StartBothAsync();
        });

        Task StartBothAsync() => Task.WhenAll(shop.StartAsync(2), shop.StartAsync(3));
    }

    [Fact(Explicit = true)]
    public async Task One_replica_is_deployed_wrongly()
    {
        await using var shop = new DrillCluster(3);
        await shop.StartAllAsync();
        (string Setting, string Code, string Cause, string Fix)[] mistakes =
        [
            ("Mosaik:Replicas=5", "replicas-mismatch", "Replicas=5 on web-3", "set Mosaik:Replicas=3 on web-3, then restart it"),
            ("Drill=changed-type", "definition-conflict", "'stock' is Map<String, Int64> on web-3", "Deploy a version that opens 'stock' as Map<String, Int32> to web-3"),
            ("Drill=faulty-migration", "migration-stopped", "the conversion has failed", "roll back"),
            ("Mosaik:Key=the key of another environment", "key-mismatch", "web-3 has a different network key", "on web-3 to the key of the other nodes"),
        ];
        foreach (var (setting, code, cause, fix) in mistakes)
        {
            await shop.StartAsync(3, setting);
            await shop.DiagnoseAsync(code, cause, fix, () => shop.StartAsync(3));
        }

        await shop.StartAsync(4, "Mosaik:Peers=");
        await shop.DiagnoseAsync("separate-clusters", "web-4 has no configured peers", "Set Mosaik:Peers", () => shop.StartAsync(4));
    }

    [Fact(Explicit = true)]
    public async Task Jobs_fail()
    {
        await using var shop = new DrillCluster(1);
        await shop.StartAllAsync();
        await shop.SendAsync(1, "break-dependency", "enqueue");
        await shop.DiagnoseAsync("jobs-failing", "IOException", "Repair the dependency", () => shop.SendAsync(1, "repair-dependency"));

        await shop.RunToolAsync("jobs", "pause", "mail");
        await shop.SendAsync(1, "enqueue");
        await shop.DiagnoseAsync("jobs-paused", "'mail' is paused", "mosaik jobs resume", () => shop.RunToolAsync("jobs", "resume", "mail"));

        await shop.StartAsync(1, "Drill=hanging-handler");
        await shop.SendAsync(1, "enqueue");
        await shop.DiagnoseAsync("jobs-hung", "has been running for", "restart its node", () => shop.StartAsync(1));

        await shop.StartAsync(1, "Drill=no-worker");
        await shop.SendAsync(1, "enqueue");
        await shop.DiagnoseAsync("no-worker", "1 job is waiting", "Start its service", () => shop.StartAsync(2));

        await shop.StopAsync(2);
        await shop.SendAsync(1, "fill-queue");
        await shop.DiagnoseAsync("queue-full", "of 1,048,576 bytes", "Add workers", () => shop.StartAsync(2));
    }

    [Fact(Explicit = true)]
    public async Task Resources_run_out()
    {
        await using var shop = new DrillCluster(1);
        await shop.StartAllAsync();
        await shop.SendAsync(1, "leak");
        await shop.DiagnoseAsync("heap-full", "Reported by web-1", "Release them", () => shop.SendAsync(1, "release"));

        await shop.StartAsync(1, "Mosaik:MemoryQuota=8MiB");
        await shop.SendAsync(1, "fill-table");
        await shop.DiagnoseAsync("memory-quota", "Its largest group is 'orders'", "Remove data", () => shop.SendAsync(1, "clear-table"));

        await shop.StartAsync(1, "Mosaik:DiskQuota=128MiB");
        await shop.SendAsync(1, "fill-table");
        await shop.DiagnoseAsync("disk-quota", "web-1 uses", "enlarge the volume and any Mosaik:DiskQuota", () => shop.StartAsync(1));
    }

    [Fact(Explicit = true)]
    public async Task A_release_has_a_bug()
    {
        await using var shop = new DrillCluster(1);
        await shop.StartAsync(1, "Drill=blocking-apply");
        await shop.SendAsync(1, "ready", "execute");
        await shop.DiagnoseAsync("apply-blocked", "The state machine of 'ledger' is blocked", "from Apply, and restart", async () =>
        {
            await shop.KillAsync(1);
            await shop.StartAsync(1, "Drill=throwing-apply");
        });

        await shop.SendAsync(1, "execute");
        await shop.DiagnoseAsync("group-failed", "its state machine threw an exception", "then restart web-1", () => shop.StartAsync(1));

        await shop.SendAsync(1, "produce");
        await StartConsumerAsync("Drill=renamed-message");
        await shop.DiagnoseAsync("renamed-type", "one message type under two names", "its previous name", () => StartConsumerAsync(), "notices");

        async Task StartConsumerAsync(params string[] settings)
        {
            await shop.StartAsync(2, settings);
            await shop.SendAsync(2, "consume");
        }
    }

    [Fact(Explicit = true)]
    public async Task A_cluster_is_bootstrapped_twice()
    {
        await using var shop = new DrillCluster(1);
        await shop.StartAllAsync();
        await shop.StartAsync(2, "Mosaik:Peers=");
        await shop.SendAsync(2, "write");
        await shop.StartAsync(2);
        await shop.DiagnoseAsync(
            "history-conflict", "The older history is on web-1", "mosaik cluster resolve", () => shop.RunToolAsync("cluster", "resolve", "--keep", "older", "--yes"));
    }

    /// <summary>A rejecting firewall and a wrong port both answer with ICMP "port unreachable", so a closed port stands in for the firewall.</summary>
    [Theory(Explicit = true), InlineData(false), InlineData(true)]
    public async Task The_packets_of_a_new_replica_are_rejected(bool hasClusterId)
    {
        await using var shop = new DrillCluster(1);
        await shop.StartAllAsync();
        string[] settings = hasClusterId ? [DrillCluster.NoVolume, await shop.GetClusterIdSettingAsync()] : [DrillCluster.NoVolume];
        await shop.StartAsync(2, [.. settings, $"Mosaik:Peers={shop.ClosedAddress}"]);
        await shop.DiagnoseAsync("separate-clusters", "web-2 got no answer from the configured peer", "allow UDP to that port", () => shop.StartAsync(2, settings));
    }

    [Fact(Explicit = true)]
    public async Task The_last_replica_starts_without_its_data()
    {
        await using var shop = new DrillCluster(1);
        await shop.StartAllAsync();
        var clusterId = await shop.GetClusterIdSettingAsync();
        await shop.StartAsync(1, clusterId, $"Mosaik:DataDirectory={shop.GetVolume(0)}");
        await shop.DiagnoseAsync("no-leader", "this node has no data of that cluster", "with their data directories", () => shop.StartAsync(1, clusterId));
    }

    [Fact(Explicit = true)]
    public async Task The_backup_store_is_unavailable()
    {
        await using var shop = new DrillCluster(1);
        await shop.StartAllAsync();
        var store = shop.GetVolume(0);
        await File.WriteAllTextAsync(store, "A file blocks the path of the directory.");
        await shop.StartAsync(1, $"Mosaik:Backup={new Uri(store).AbsoluteUri}");
        await shop.SendAsync(1, "write");
        await shop.DiagnoseAsync("backup-lag", "The backup is behind", "Check the store", () =>
        {
            File.Delete(store);
            Directory.CreateDirectory(store);
            return File.WriteAllTextAsync(Path.Combine(store, "mosaik-backup"), "");
        });
    }

    [Fact(Explicit = true)]
    public async Task Volumes_are_missing()
    {
        await using var shop = new DrillCluster(3);
        await Task.WhenAll(shop.StartAsync(1), shop.StartAsync(2, DrillCluster.NoVolume), shop.StartAsync(3, DrillCluster.NoVolume));
        await shop.DiagnoseAsync("no-disks", "web-2 and web-3 have no data directory", "start more replicas that have one", () => shop.StartAsync(4));
    }

    [Fact(Explicit = true)]
    public async Task Clocks_are_wrong()
    {
        await using var shop = new DrillCluster(3, "ShiftsClock=true");
        await shop.StartAllAsync();
        await shop.SendAsync(3, "clock-ahead");
        await shop.DiagnoseAsync("clock-skew", "The clock of web-3 is skewed", "Synchronize the clocks", () => shop.SendAsync(3, "clock-correct"));

        // The agreed time returns by itself, also while a voter that supports the correction is absent.
        await shop.StopAsync(3);
        await Task.WhenAll(shop.SendAsync(1, "clock-month-ahead", "write-in-future"), shop.SendAsync(2, "clock-month-ahead", "write-in-future"));
        await Task.WhenAll(shop.SendAsync(1, "clock-correct"), shop.SendAsync(2, "clock-correct"));
        await shop.DiagnoseAsync("time-ahead", "is in the future", "Wait for a minute", () => shop.StartAsync(3));
    }
}
