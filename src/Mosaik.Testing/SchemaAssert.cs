using System.Runtime.CompilerServices;
using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Testing;

/// <summary>
/// Fails a unit test if a release would misread the data of the releases that a committed schema file records
/// (docs/guides/serialization.md#testing-a-schema-before-you-deploy-it). The test applies the check of a rolling update, and also fails for
/// the changes that a node only warns about.
/// </summary>
/// <remarks>
/// After a compatible change, the file is updated. If the file does not exist, it is created and the call throws, so that forgetting to
/// commit the file makes the test fail in CI.
/// </remarks>
public static class SchemaAssert
{
    /// <summary>Checks the tables and indexes of a database against a schema file.</summary>
    /// <typeparam name="T">The class that declares the tables and indexes.</typeparam>
    /// <param name="path">The schema file. A relative path is resolved against the directory of the calling source file.</param>
    /// <param name="create">Calls the class's constructor, as in <c>schema => new Shop(schema)</c>.</param>
    /// <param name="format">The format that the application sets for its node, or null for the default.</param>
    /// <param name="sourceFile">The compiler fills this in.</param>
    /// <returns>What the rollout would do, with one sentence per line. The text is empty if nothing has changed.</returns>
    /// <exception cref="InvalidOperationException">A change is incompatible, or the file was missing or is not a schema file.</exception>
    public static string Compatible<T>(string path, Func<DatabaseSchema, T> create, DatumFormat? format = null, [CallerFilePath] string sourceFile = "")
        where T : Database
    {
        ArgumentNullException.ThrowIfNull(create);
        List<RecordedStore> stores = [];
        using (var world = new SimulatedWorld())
        {
            world.Run(async () =>
            {
                var options = new NetworkOptions { Replicas = 1 };
                var node = await world.StartAsync("schema", format is null ? options : options with { Format = format }).ConfigureAwait(true);
                _ = node.Collections.Database("database", create); // the world closes the node
                stores = Describe(node);
            });
        }

        return Check(path, stores, sourceFile);
    }

    /// <summary>Checks all databases, collections and work queues that a node has opened against a schema file.</summary>
    /// <param name="path">The schema file. A relative path is resolved against the directory of the calling source file.</param>
    /// <param name="node">The node, such as that of a started test host. It need not be online.</param>
    /// <param name="sourceFile">The compiler fills this in.</param>
    /// <returns>What the rollout would do, with one sentence per line. The text is empty if nothing has changed.</returns>
    /// <exception cref="InvalidOperationException">A change is incompatible, or the file was missing or is not a schema file.</exception>
    public static string Compatible(string path, Network node, [CallerFilePath] string sourceFile = "")
    {
        ArgumentNullException.ThrowIfNull(node);
        return Check(path, Describe(node), sourceFile);
    }

    private static List<RecordedStore> Describe(Network node) =>
        [.. node.Groups.Drivers.SelectMany(Describe).DistinctBy(static store => store.Name, StringComparer.Ordinal)];

    private static IEnumerable<RecordedStore> Describe(GroupDriver group)
    {
        if (group.Context.Options is not { Collection.Name: { } name, IsMigrationSource: false } options)
            return [];
        if (options.OwningService is CollectionInstance { CustomStateMachine: TableMachine { Driver.Schemas: { } database } })
        {
            return database.Tables.Where(static table => !table.Name.StartsWith('$')).Select(table => new RecordedStore(
                $"table {name}/{table.Name}", $"{table.Declaration.KeyType}, {table.Declaration.ValueType}", Layout.Decode(table.Declaration.Layout),
                [.. database.Indexes.Where(index => index.TableId == table.TableId).DistinctBy(static index => index.Id)])
            {
                IsUnexplained = table.Options is { Migration: null, AllowEmptyStart: false },
            });
        }

        var types = GroupDefinition.RemoveCollectionId(options.Label ?? "collection");
        return [new($"{types.Split(' ')[0]} {name}", types, options.Layouts?.Data, [])];
    }

    private static string Check(string path, List<RecordedStore> stores, string sourceFile)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(path);
        path = LayoutAssert.ResolvePath(path, sourceFile);
        if (stores.Count == 0)
            throw new InvalidOperationException("No table, collection or work queue is open, so there is no schema to check. Open them before this call.");
        if (!File.Exists(path))
        {
            SchemaFile.Write(path, stores);
            throw new InvalidOperationException($"The schema file '{path}' did not exist and has been created. Commit it, and run the test again.");
        }

        var recorded = SchemaFile.Read(path);
        var dropped = recorded.FindAll(old => old.IsDeclared && !stores.Exists(store => store.Name == old.Name));
        List<string> problems = [], steps = [.. dropped.Select(static old => $"The {old.Name} is no longer declared. The cluster keeps its data.")];
        var merged = stores.ConvertAll(store => recorded.Find(old => old.Name == store.Name) is { } old ? Compare(store, old, problems, steps) : Add(store));
        if (problems.Count > 0)
            throw new InvalidOperationException($"This release is incompatible with the releases recorded in '{path}'.\n{string.Join('\n', problems)}");
        if (steps.Count > 0)
            SchemaFile.Write(path, merged.Concat(recorded.Select(static old => old with { IsDeclared = false })).DistinctBy(static store => store.Name, StringComparer.Ordinal));
        return string.Join('\n', steps);

        RecordedStore Add(RecordedStore store)
        {
            steps.Add($"The rollout adds the {store.Name}.");
            if (store.IsUnexplained && dropped.Find(old => old.Name.StartsWith(store.Name[..(store.Name.LastIndexOf('/') + 1)], StringComparison.Ordinal)) is { } replaced)
            {
                problems.Add($"The {store.Name} would start empty, and the rows of the {replaced.Name} would stay unused. If this is a rename, set "
                    + "TableOptions.FormerName to the old name. Otherwise set TableOptions.AllowEmptyStart.");
            }

            return store;
        }
    }

    /// <summary>Adds a store's problems and steps to the lists, and returns the entry that describes both releases.</summary>
    private static RecordedStore Compare(RecordedStore store, RecordedStore old, List<string> problems, List<string> steps)
    {
        var conflict = store.Types != old.Types
            ? $"It has ({old.Types}), but this release declares ({store.Types}). Restore the types, or migrate the data and delete the entry from the file."
            : old.Layout is null ? null : store.Layout?.FindConflict(old.Layout, keysMayGrow: true);
        if (conflict is not null)
        {
            problems.Add($"The rollout would stop at the {store.Name}. {conflict}");
            return store;
        }

        foreach (var change in ReleaseCheck.FindChanges(store.Layout, old.Layout, old.Indexes.Where(static index => index.IsUnique)))
        {
            if (change.Kind == JsonChangeKind.OrphanedIndex)
                problems.Add($"The rollout would stop at the {store.Name}. {change.Reason}. Then delete the index from the file.");
            else
                (change.NeedsValue ? steps : problems).Add($"The rollout would stop at the {store.Name} if stored values are affected. {change.Reason}.");
        }

        var layout = store.Layout is null || old.Layout is null ? store.Layout ?? old.Layout : new LayoutRecord(store.Layout).Merge(old.Layout).Layout;
        if (!old.IsDeclared)
            steps.Add($"The rollout opens the {store.Name} again, with its earlier data.");
        else if (!Equals(JsonHistory.Read(layout)?.Current, JsonHistory.Read(old.Layout)?.Current) || Format(layout) != Format(old.Layout))
            steps.Add($"The rollout records the changed types of the {store.Name}.");
        var added = Array.FindAll(store.Indexes, index => !Array.Exists(old.Indexes, other => other.Id == index.Id));
        steps.AddRange(added.Select(index => DescribeBuild(index, store)));
        return store with { Layout = layout, Indexes = [.. old.Indexes, .. added] };

        // The binary forms can differ merely in how they number the types.
        static string? Format(Layout? layout) => layout is null ? null : JsonHistory.RemoveFrom(layout).ToString();
    }

    private static string DescribeBuild(IndexDefinition index, RecordedStore store) => index.IsUnique
        ? $"The rollout builds the unique index {index.Name} of the {store.Name}, and stops if rows have duplicates."
        : $"The rollout builds the index {index.Name} of the {store.Name}.";
}
