using System.Linq.Expressions;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.EntityFrameworkCore.ChangeTracking.Internal;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.EntityFrameworkCore.Update;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// Uses the internal API of EF Core, whose members <see cref="VerifyVersion"/> checks. The properties remain readable
/// while the context is being disposed.
/// </summary>
internal sealed class ContextInternals(DbContext db)
{
    private readonly IStateManager _tracker = db.GetService<IStateManager>();

    /// <summary>Whether <c>SaveChanges</c> is writing. A commit or a savepoint in that time is EF Core's own.</summary>
    public bool IsWriting => _tracker.SavingChanges;

    /// <summary>The application's unsaved entities, as of the last change detection.</summary>
    public IEnumerable<IUpdateEntry> Changes =>
        _tracker.GetEntriesForState(added: true, modified: true, deleted: true).Where(static entry => !OutboxSchema.IsRow(entry.EntityType));

    /// <summary>Throws if EF Core lacks one of the internal members, which would otherwise fail in the middle of a transaction.</summary>
    public static void VerifyVersion()
    {
        try
        {
            _ = BindMembers();
        }
        catch (Exception error) when (error is MissingMemberException or TypeLoadException)
        {
            throw new NotSupportedException(
                $"This version of MosaikNet.EntityFrameworkCore does not support EF Core {typeof(DbContext).Assembly.GetName().Version}. "
                + "Upgrade the package, or use EF Core 11.",
                error);
        }
    }

    public static IUpdateEntry GetUpdateEntry(EntityEntry entry) => entry.GetInfrastructure();

    /// <summary>Unlike <see cref="EntityEntry.State"/>, the result reflects <see cref="ChangeTracker.Clear"/>.</summary>
    public EntityState GetState(EntityEntry entry) => _tracker.TryGetEntry(entry.Entity, entry.Metadata)?.EntityState ?? EntityState.Detached;

    /// <summary>Inserts only the given rows. <c>SaveChanges</c> would run the application's overrides, which may need a request or a user.</summary>
    public void Insert(IEnumerable<EntityEntry> rows) => db.GetService<IDatabase>().SaveChanges(Prepare(rows));

    /// <inheritdoc cref="Insert"/>
    public Task InsertAsync(IEnumerable<EntityEntry> rows, CancellationToken cancellationToken) =>
        db.GetService<IDatabase>().SaveChangesAsync(Prepare(rows), cancellationToken);

    // Building an expression resolves its members without calling them. It must name each internal member that this class uses.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static LambdaExpression BindMembers() => (IStateManager tracker, EntityEntry entry, InternalEntityEntry internalEntry) => new object?[]
    {
        tracker.SavingChanges,
        tracker.GetEntriesForState(),
        tracker.TryGetEntry(entry.Entity, entry.Metadata),
        internalEntry.EntityState,
        internalEntry.EntityType,
    };

    private static List<IUpdateEntry> Prepare(IEnumerable<EntityEntry> rows)
    {
        List<IUpdateEntry> entries = [];
        foreach (var row in rows)
        {
            // A convention may have added a required column, such as CreatedBy, that only an override fills.
            foreach (var column in row.Properties)
            {
                if (column is { CurrentValue: null, Metadata.IsNullable: false } && column.Metadata.ClrType == typeof(string))
                    column.CurrentValue = "";
            }

            entries.Add(row.GetInfrastructure());
        }

        return entries;
    }
}
