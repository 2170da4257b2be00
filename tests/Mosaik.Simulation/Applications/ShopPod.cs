using System.Net;
using Mosaik.Backups.Driver;
using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;
using Mosaik.Simulation.Backups;
using Mosaik.Testing;

namespace Mosaik.Simulation.Applications;

/// <summary>
/// One replica of a shop. A write has a number, whose remainder selects one of two tables or the state machine. A write to a table commits a
/// job, whose handler marks the row as shipped.
/// </summary>
internal sealed class ShopPod
{
    public const int Targets = 3, ScheduledJob = -1, DirectJob = -2;
    public const string Paid = "paid", Shipped = "shipped";

    private readonly NumberList _numbers = new(hasSnapshots: true);

    public ShopPod(Network node, IPAddress address, ShiftedClock clock, bool isMigrated, bool hasDatabase)
    {
        (Node, Address, Clock) = (node, address, clock);
        var migration = TableMigration.From<int, string, KeyValuePair<int, string>>("gifts", static row => [new(row.Key, row.Value)]);
        Database = hasDatabase ? node.Collections.Database("main", schema => new ShopDatabase(schema, isMigrated ? migration : null)) : null;
        Tables =
        [
            Database?.Orders ?? node.Collections.Table<int, string>("orders"),
            isMigrated
                ? Database?.Gifts ?? node.Collections.Table<int, string>("gifts-2", new() { Migration = migration })
                : node.Collections.Table<int, string>("gifts"),
        ];
        Queue = node.Jobs.WorkQueue<int>("shipping");
        Machine = node.Groups.Join(MachineKey, _numbers);
    }

    public static GroupKey MachineKey { get; } = GroupKey.FromSecret(UniqueId.From("numbers"));

    public Network Node { get; }

    public IPAddress Address { get; }

    public ShiftedClock Clock { get; }

    public NodeDisk? Disk { get; init; }

    public ShopDatabase? Database { get; }

    public Table<int, string>[] Tables { get; }

    public WorkQueue<int> Queue { get; }

    public Group<uint, Unit, int> Machine { get; }

    public IEnumerable<Finding> Findings => Node.Local.Findings.GetFindings();

    // A queue reports a mismatch when it has followed a table whose backup ends early, and a restore reports a doubt near a wrong clock or a
    // failover. The application must be consistent, and have the requested state, nevertheless.
    public bool IsHealthy => Node.Groups.Drivers.All(static driver => driver.Status.Current is { IsOnline: true, IsVoterSetComplete: true })
        && Array.TrueForAll(Tables, static table => table.When.Online().IsMet)
        && Node.CheckReadiness().IsReady && Findings.All(static finding => finding is { Level: FindingLevel.Notice } or { Code: "restore-mismatch" or "restore-in-doubt" });

    public TimeSpan BackupLag => Node.Groups.Context.Backup?.GetStatus(Node.Groups.Drivers).Groups.Max(static group => group.Lag) ?? TimeSpan.Zero;

    /// <summary>The rows of both tables, without the ballast that fills the quota.</summary>
    public IEnumerable<TableRow<int, string>> Rows => Tables.SelectMany(static table => table.Snapshot()).Where(static row => row.Key >= 0);

    public SortedSet<int> ReadNumbers() => [.. Rows.Select(static row => row.Key), .. _numbers.Numbers.Select(static number => (int)number)];

    public async Task WriteAsync(int number, TimeSpan delay)
    {
        if (number % Targets == Tables.Length)
        {
            await Machine.ExecuteAsync((uint)number, new CallOptions());
            return;
        }

        if (number % Targets == 0 && Database is { } database)
        {
            await database.TransactAsync(t =>
            {
                database.AddOrder(t, number);
                t.Enqueue(Queue, number, new() { Delay = delay });
            });
            return;
        }

        await Tables[number % Targets].TransactAsync(t =>
        {
            t.Set(number, Paid);
            t.Enqueue(Queue, number, new() { Delay = delay });
        });
    }

    /// <summary>Returns false if the row does not exist.</summary>
    public async Task<bool> ShipAsync(int number, CancellationToken cancellationToken)
    {
        var exists = false;
        await Tables[number % Targets].TransactAsync(t =>
        {
            exists = t.ContainsKey(number);
            if (exists)
                t.Set(number, Shipped);
        }, cancellationToken: cancellationToken);
        return exists;
    }

    public override string ToString() => $"{Address} {Node.CheckReadiness()} {string.Join(' ', Findings.Select(static finding => $"{finding.Code} ({finding.Cause})"))}";
}

internal sealed class ShiftedClock(TimeProvider inner) : ForwardingClock(inner)
{
    public TimeSpan Offset { get; set; }

    public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Offset;
}
