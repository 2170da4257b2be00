using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Groups.Driver;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Jobs.Protocol.Outbox;
using Mosaik.Primitives;
using Mosaik.Waiting;
using static Mosaik.EntityFrameworkCore.Driver.OutboxSchema;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// The SQL side of a transactional outbox. The application saves jobs as rows. A forwarder, which may run on every replica, reads a batch
/// (<see cref="ReadPageAsync"/>), enqueues it in a work queue, and acknowledges it, which deletes the rows.
/// </summary>
/// <remarks>
/// <para>Each job row has an <i>address</i> that names its destination: the queue's name, a prefix of its id and a suffix of the cluster's id.
/// The address is stored in the column Queue, and passed in string parameters named <c>queue</c>.</para>
/// <para>A second table has one <i>cursor</i> per address: a random id of this outbox (column Source) and a token that identifies the last
/// acknowledged batch. Acknowledging is a compare-and-swap on the cursor, so only one of several concurrent forwarders succeeds.</para>
/// <para>Rows are EF Core property bags. <see cref="OutboxSchema"/> defines their column names, as in <c>row[Queue]</c>.</para>
/// </remarks>
internal sealed partial class SqlOutboxStore(IServiceProvider provider, Type contextType, GroupsContext groupsContext) : IOutboxStore
{
    // The last hyphen of a cluster id and the 12 random digits after that hyphen.
    private const int ClusterSuffixLength = 13;

    // The connection string keywords that select a database. Other keywords, such as the password, may differ between connections.
    private static readonly string[] LocationKeywords =
        ["Host", "Server", "Port", "Data Source", "DataSource", "Filename", "Database", "Initial Catalog", "Search Path"];

    private string? _location; // identifies the database and table that this store reads

    /// <summary>Holds the committed jobs if the forwarder cannot use the database, which is then an in-memory database of a test.</summary>
    public MemoryOutbox Memory { get; } = new(groupsContext);

    /// <summary>Whether the forwarder reads <see cref="Memory"/>. Valid after <see cref="ValidateAsync"/> or <see cref="UsesSameDatabase"/>.</summary>
    public bool IsInMemory { get; private set; }

    public GroupsContext GroupsContext => groupsContext;

    public string Name => contextType.Name;

    public bool SharesQuota => false; // the rows are in the database, so they do not count against this node's quotas

    public bool HasLocks => true;

    public TimeSpan PollInterval => TimeSpan.FromSeconds(5);

    /// <summary>
    /// Returns the address for new rows. The address includes the cluster, so that a developer's node that connects to the production
    /// database does not take the production jobs.
    /// </summary>
    public string GetAddress(JobDriver queue) =>
        FormatAddress(queue, groupsContext.Cluster.GetLocalIds() is [var oldestId, ..] ? oldestId : groupsContext.ClusterId);

    // A node that has never reached its cluster writes rows without a cluster id. A cluster has several ids if the leaders of different Raft
    // groups have created them concurrently.
    public bool IsAddressedTo(string address, JobDriver queue) =>
        address == FormatAddress(queue, cluster: null) || groupsContext.Cluster.GetLocalIds().Any(id => address == FormatAddress(queue, id));

    public string ExplainUnknownAddress(string address, IEnumerable<JobDriver> queues) =>
        queues.FirstOrDefault(queue => address.StartsWith(FormatAddress(queue, cluster: null), StringComparison.Ordinal)) switch
        {
            null => "This node has not opened the queue with the network name, format and secret that the jobs were written for. "
                + "If that queue is gone, delete its rows from MosaikOutbox.",
            { Group.IsOnline: false } => "The queue is offline.",
            var queue => "Another cluster with this network name has written the jobs. If that cluster is gone, delete its rows from MosaikOutbox, "
                + $"or set their column Queue to '{GetAddress(queue)}' to run the jobs here.",
        };

    /// <summary>Whether a context is connected to the database that this store reads.</summary>
    public bool UsesSameDatabase(DbContext context)
    {
        var location = GetLocation(context);
        if (location == _location)
            return true;
        using var scope = provider.CreateScope();
        return location == Inspect(ResolveContext(scope)); // the cached location may be missing or outdated
    }

    /// <summary>Throws if the context cannot be resolved, or if its model has no outbox.</summary>
    public async Task ValidateAsync() => await RunInScopeAsync(db => Task.FromResult(Inspect(db))).ConfigureAwait(false);

    public ValueTask<Dictionary<string, long>> GetOldestRowTimesAsync(CancellationToken cancellationToken) => IsInMemory
        ? new(Memory.GetOldestRowTimes())
        : RunInScopeAsync(db => db.Database.CreateExecutionStrategy().ExecuteAsync(token => PollAsync(db, token), cancellationToken));

    /// <summary>Reads the oldest jobs with the address <paramref name="queue"/>. Returns null if there are none or the cursor has moved.</summary>
    public ValueTask<OutboxPage?> ReadAsync(string queue, int maxRows, CancellationToken cancellationToken) => IsInMemory
        ? new(Memory.Read(queue, maxRows))
        : RunInScopeAsync(db => ReadPageAsync(db, queue, QueryRows(db).Where(row => (string)row[Queue] == queue), maxRows, cancellationToken));

    private async Task<OutboxPage?> ReadPageAsync(
        DbContext db, string queue, IQueryable<Dictionary<string, object>> candidates, int maxRows, CancellationToken cancellationToken)
    {
        // Read the sizes first, so that the database does not send hundreds of large jobs of which only one fits into the batch.
        var oldest = candidates.OrderBy(row => (long)row[Position]);
        var sizes = await oldest.Select(row => EF.Property<byte[]>(row, Job).Length).Take(maxRows)
            .ToListAsync(cancellationToken).ConfigureAwait(false);
        if (sizes.Count == 0)
            return null;
        var cursor = await FindCursorAsync(db, queue, cancellationToken).ConfigureAwait(false)
            ?? await AddCursorAsync(db, queue, cancellationToken).ConfigureAwait(false);

        // Check the cursor again in the statement that reads the rows, because the database may have been restored in between. If another
        // forwarder has moved the cursor, that forwarder continues.
        var timeProperty = GetTimeProperty(db);
        var unchangedCursor = SelectCursor(db, queue, cursor);
        var rows = await oldest.Where(_ => unchangedCursor.Any()).Take(OutboxPage.CountJobsThatFit(sizes))
            .Select(row => new OutboxRow(FromGuid((Guid)row[Id]), EF.Property<long>(row, timeProperty), (byte[])row[Job]))
            .ToArrayAsync(cancellationToken).ConfigureAwait(false);
        return rows.Length == 0 ? null : new OutboxPage(queue, cursor, rows);
    }

    /// <summary>Moves the cursor and deletes a forwarded batch, unless another forwarder has moved the cursor first.</summary>
    /// <returns>Normally false. True warns that the outbox or the queue was restored, recreated or copied.</returns>
    public ValueTask<bool> AcknowledgeAsync(OutboxAck ack, CancellationToken cancellationToken) => IsInMemory
        ? new(Memory.Acknowledge(ack))
        : RunInScopeAsync(db => db.Database.CreateExecutionStrategy().ExecuteAsync(token => AcknowledgeAsync(db, ack, token), cancellationToken));

    // The command runs outside EF Core, which would log every poll of an idle replica at the level Information.
    private static async Task<Dictionary<string, long>> PollAsync(DbContext db, CancellationToken cancellationToken)
    {
        await db.Database.OpenConnectionAsync(cancellationToken).ConfigureAwait(false);
        var timeProperty = GetTimeProperty(db);
        try
        {
            using var command = QueryRows(db).GroupBy(row => (string)row[Queue])
                .Select(rows => new { rows.Key, Oldest = rows.Min(row => EF.Property<long>(row, timeProperty)) }).CreateDbCommand();
            using var reader = await command.ExecuteReaderAsync(cancellationToken).ConfigureAwait(false);
            Dictionary<string, long> oldestRowTimes = new(StringComparer.Ordinal);
            while (await reader.ReadAsync(cancellationToken).ConfigureAwait(false))
                oldestRowTimes[reader.GetString(0)] = reader.GetInt64(1);
            return oldestRowTimes;
        }
        finally
        {
            await db.Database.CloseConnectionAsync().ConfigureAwait(false);
        }
    }

    private static async Task<bool> AcknowledgeAsync(DbContext db, OutboxAck ack, CancellationToken cancellationToken)
    {
        var transaction = await db.Database.BeginTransactionAsync(cancellationToken).ConfigureAwait(false);
        await using (transaction.ConfigureAwait(false))
        {
            // Move the cursor before deleting, because the lock on the cursor's row keeps concurrent forwarders from deadlocking.
            var updatedCount = await SelectCursor(db, ack.Queue, ack.ExpectedCursor)
                .ExecuteUpdateAsync(set => set.SetProperty(row => EF.Property<long>(row, Token), (long)ack.Token), cancellationToken)
                .ConfigureAwait(false);
            if (updatedCount == 0)
                return false;
            var ids = ack.Ids.Select(ToGuid).ToList();
            var deletedCount = await QueryRows(db).Where(row => ids.Contains((Guid)row[Id])).ExecuteDeleteAsync(cancellationToken).ConfigureAwait(false);
            await transaction.CommitAsync(cancellationToken).ConfigureAwait(false);
            return ack.IndicatesRestore(deletedCount);
        }
    }

    private static IQueryable<Dictionary<string, object>> SelectCursor(DbContext db, string address, OutboxCursor expected)
    {
        var (source, token) = (ToGuid(expected.OutboxId), (long)expected.Token);
        return GetCursors(db).IgnoreQueryFilters().Where(row => (string)row[Queue] == address && (Guid)row[Source] == source && (long)row[Token] == token);
    }

    private static async Task<OutboxCursor?> FindCursorAsync(DbContext db, string address, CancellationToken cancellationToken)
    {
        var cursorRow = await GetCursors(db).IgnoreQueryFilters().AsNoTracking()
            .SingleOrDefaultAsync(row => (string)row[Queue] == address, cancellationToken).ConfigureAwait(false);
        return cursorRow is null ? null : new OutboxCursor(FromGuid((Guid)cursorRow[Source]), (ulong)(long)cursorRow[Token]);
    }

    // Only the values are compared, because a provider may replace a keyword with a synonym when it opens the connection.
    private static string GetLocation(DbContext context)
    {
        if (!context.Database.IsRelational())
            return GetRows(context).EntityType.Name;
        var settings = new DbConnectionStringBuilder { ConnectionString = context.Database.GetDbConnection().ConnectionString };
        var values = LocationKeywords.Where(settings.ContainsKey).Select(keyword => (string)settings[keyword]).Order(StringComparer.Ordinal);
        return string.Join(';', values.Append(GetRows(context).EntityType.GetSchemaQualifiedTableName()));
    }

    /// <summary>Records where the outbox is, and returns that location.</summary>
    private string Inspect(DbContext db)
    {
        IsInMemory = !db.Database.IsRelational() || SharesInMemoryConnection(db);
        if (!db.Database.IsRelational() && db.Database.ProviderName != "Microsoft.EntityFrameworkCore.InMemory")
            throw new InvalidOperationException($"The outbox of {Name} must use a relational database, but its provider is {db.Database.ProviderName}.");
        return _location = GetLocation(db);
    }

    // Tests keep an in-memory SQLite database alive by giving one connection to all contexts. A connection is not thread-safe.
    private bool SharesInMemoryConnection(DbContext db)
    {
        var connection = db.Database.GetDbConnection();
        if (db.Database.ProviderName != "Microsoft.EntityFrameworkCore.Sqlite" || connection.DataSource is not (null or "" or ":memory:"))
            return false;
        using var scope = provider.CreateScope();
        return ResolveContext(scope).Database.GetDbConnection() == connection;
    }

    private string FormatAddress(JobDriver queue, Guid? cluster)
    {
        // This id stays the same if the queue's quorum settings (its safety mode) change.
        var queueId = queue.Group.Definition.IdWithoutSafety.Derive((UniqueId)groupsContext.NetworkId);
        return OutboxForwarder.FormatAddress(queue, queueId) + cluster?.ToString()[^ClusterSuffixLength..];
    }

    private async Task<OutboxCursor> AddCursorAsync(DbContext db, string address, CancellationToken cancellationToken)
    {
        var cursor = new OutboxCursor(OutboxForwarder.CreateRandomId(groupsContext), 0);
        try
        {
            var row = AddRow();
            await db.Database.CreateExecutionStrategy()
                .ExecuteAsync(token => new ContextInternals(db).InsertAsync([row], token), cancellationToken).ConfigureAwait(false);
        }
        catch (DbUpdateException)
        {
            // Another forwarder may have added the cursor first.
            if (await FindCursorAsync(db, address, cancellationToken).ConfigureAwait(false) is { } existingCursor)
                return existingCursor;

            // A column that the application has added may accept only a value from the application's SaveChanges override.
            db.ChangeTracker.Clear();
            AddRow();
            await db.SaveChangesAsync(cancellationToken).ConfigureAwait(false);
        }

        return cursor;

        EntityEntry AddRow() => GetCursors(db).Add(new(StringComparer.Ordinal) { [Queue] = address, [Source] = ToGuid(cursor.OutboxId), [Token] = 0L });
    }

    private DbContext ResolveContext(IServiceScope scope) => (DbContext)scope.ServiceProvider.GetRequiredService(contextType);

    // Job control calls the store from application code, whose ambient transaction and tenant must not affect the operation.
    private async ValueTask<T> RunInScopeAsync<T>(Func<DbContext, Task<T>> operation)
    {
        var result = default(T);
        await groupsContext.Scheduler.StartApplicationCode(async () =>
        {
            var scope = provider.CreateAsyncScope();
            await using (scope.ConfigureAwait(false))
                result = await operation(ResolveContext(scope)).ConfigureAwait(false);
        }).ConfigureAwait(false);
        return result!; // the operation has completed
    }
}
