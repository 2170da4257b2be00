using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;

namespace Mosaik.Simulation.Backups;

/// <summary>Hides the challenges of a restore from a node, which then behaves like a release that does not answer them.</summary>
internal sealed class EarlierReleaseStore(BackupStore inner) : BackupStore
{
    public override Task<bool> TryCreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken) =>
        inner.TryCreateAsync(name, content, cancellationToken);

    public override Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken) =>
        name == ChallengeRules.Flag ? Task.FromResult<byte[]?>(null) : inner.ReadAsync(name, cancellationToken);

    public override IAsyncEnumerable<StoredObject> ListAsync(string prefix, CancellationToken cancellationToken) => inner.ListAsync(prefix, cancellationToken);

    public override Task DeleteAsync(string name, CancellationToken cancellationToken) => inner.DeleteAsync(name, cancellationToken);

    public override void Dispose()
    {
        // The store outlives the nodes.
    }
}
