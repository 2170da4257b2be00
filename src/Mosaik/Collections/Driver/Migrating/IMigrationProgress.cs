using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>Stores the text of a migration's record, and shows other nodes that this node declares the migration.</summary>
internal interface IMigrationProgress : IAsyncDisposable
{
    /// <summary>The replica that stores the record.</summary>
    CollectionInstance Instance { get; }

    bool IsWritable { get; }

    bool IsOnline { get; }

    /// <summary>Returns the local copy of the record, or null if there is none or it cannot be read on this node.</summary>
    string? Read();

    /// <summary>Reads the record linearizably.</summary>
    ValueTask<Optional<string>> GetAsync(CancellationToken cancellationToken);

    ValueTask<bool> TryCompareExchangeAsync(Optional<string> expected, string text, CancellationToken cancellationToken);

    IEnumerable<PeerId?> FindPeersWithMigration();
}

/// <summary>Stores the record in a register (a replicated value), which exactly the nodes with the migration have open.</summary>
internal sealed class RegisterProgress(RegisterReader<string> register) : IMigrationProgress
{
    public CollectionInstance Instance => register.SharedInstance;

    public bool IsWritable => register is Register<string>;

    public bool IsOnline => register.When.Online().IsMet;

    public string? Read() => Instance is { BlockingSuspension: null, State.Items.Count: > 0 } && register.TryRead(out var text) ? text : null;

    public ValueTask<Optional<string>> GetAsync(CancellationToken cancellationToken) => register.GetAsync(cancellationToken);

    public ValueTask<bool> TryCompareExchangeAsync(Optional<string> expected, string text, CancellationToken cancellationToken) =>
        ((Register<string>)register).TryCompareExchangeAsync(expected, new Optional<string>(text), cancellationToken);

    public IEnumerable<PeerId?> FindPeersWithMigration() =>
        Instance.Group.NodeContext.Definitions.PeerDefinitionCache.Find(Instance.Group.Definition, includeInferred: false)
            .Where(static group => !group.HasFlags(GroupStateFlags.Suspended))
            .Select(static group => group.Peer);

    public ValueTask DisposeAsync() => register.DisposeAsync();
}
