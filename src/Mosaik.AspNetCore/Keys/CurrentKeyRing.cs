using Microsoft.AspNetCore.DataProtection.KeyManagement.Internal;

namespace Mosaik.AspNetCore.Keys;

/// <summary>Returns a key ring that includes every change that has reached this server.</summary>
/// <remarks>
/// After a key change, Data Protection's provider refreshes in the background and keeps returning the old key ring, which still accepts
/// revoked keys. A new provider, in contrast, blocks its callers until the ring is loaded. This class therefore creates a new provider
/// after each change.
/// </remarks>
internal sealed class CurrentKeyRing(Func<IKeyRingProvider> createProvider, KeyRepository repository) : IKeyRingProvider
{
    private readonly Lock _lock = new();
    private volatile VersionedProvider? _current;

    public IKeyRing GetCurrentKeyRing()
    {
        if (_current is not { } current || current.Version != repository.Version)
        {
            lock (_lock)
            {
                var version = repository.Version;
                current = _current = _current is { } latest && latest.Version == version ? latest : new VersionedProvider(version, createProvider());
            }
        }

        return current.Provider.GetCurrentKeyRing();
    }

    /// <summary>A provider, and the <see cref="KeyRepository.Version"/> of the keys when the provider was created.</summary>
    private sealed record VersionedProvider((CancellationToken, Collections.Revision) Version, IKeyRingProvider Provider);
}
