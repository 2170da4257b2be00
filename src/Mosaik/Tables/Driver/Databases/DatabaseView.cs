using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Driver.Migrating;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>Shows a database's state to the handles of one schema. The <see cref="SchemaDriver"/> opens and closes the gate.</summary>
internal class DatabaseView : CollectionView
{
    private volatile bool _hasProblems;
    private volatile SchemaPlan? _plan;

    public DatabaseView(CollectionInstance instance, StoreId store)
        : base(instance, store)
    {
        MigrationGate = Gate = new MigrationGate(store, instance.Services.Groups.Context) { DescribeOutage = () => instance.Group.MissingVoters };
        Gate.Close(OfflineReason.NotYetOnline, "the constructor of its database has not returned; read and write after opening it", failsFast: true);
    }

    public MigrationGate Gate { get; }

    /// <summary>Whether a part of the schema is unusable, although the gate admits calls to the other parts.</summary>
    public bool HasProblems { get => _hasProblems; set => _hasProblems = value; }

    public SchemaPlan? Plan { get => _plan; set => _plan = value; }

    public sealed override bool IsReady => Gate.IsOpen && !HasProblems;

    public override CollectionState PublishedState => Instance.PublishedState;

    /// <summary>Returns why this schema must not commit a transaction, or null. Readiness does not stop the application's own calls.</summary>
    public Exception? CheckWrites(Proposal proposal) => Plan is { } plan && plan.FindUnenforcedIndex(proposal) is { } index
        ? new CollectionOfflineException<Unit>(
            StoreId, default, OfflineReason.NotYetOnline,
            $"this release can only read and remove rows until the unique index {index.Name} is enforced: {plan.Problems[0].Reason}")
        : null;
}
