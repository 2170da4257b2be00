using Microsoft.AspNetCore.DataProtection.KeyManagement;

namespace Mosaik.AspNetCore.Keys;

/// <summary>
/// Reloads the key ring whenever the keys change on any server. By default, Data Protection reloads once a day, and until then it would
/// miss a new key or accept a revoked key.
/// </summary>
internal sealed class ReloadingKeyManager(IKeyManager inner, KeyRepository repository) : IDeletableKeyManager
{
    /// <summary><see cref="XmlKeyManager"/> can delete keys, but does not implement <see cref="IDeletableKeyManager"/>.</summary>
    public bool CanDeleteKeys => inner is XmlKeyManager { CanDeleteKeys: true } or IDeletableKeyManager { CanDeleteKeys: true };

    public CancellationToken GetCacheExpirationToken() => repository.ChangeToken;

    public IReadOnlyCollection<IKey> GetAllKeys() => inner.GetAllKeys();

    public IKey CreateNewKey(DateTimeOffset activationDate, DateTimeOffset expirationDate) => inner.CreateNewKey(activationDate, expirationDate);

    public void RevokeKey(Guid keyId, string? reason = null) => inner.RevokeKey(keyId, reason);

    public void RevokeAllKeys(DateTimeOffset revocationDate, string? reason = null) => inner.RevokeAllKeys(revocationDate, reason);

    public bool DeleteKeys(Func<IKey, bool> shouldDelete) => inner switch
    {
        XmlKeyManager xml => xml.DeleteKeys(shouldDelete),
        IDeletableKeyManager deletable => deletable.DeleteKeys(shouldDelete),
        _ => throw new NotSupportedException($"{inner.GetType().Name} cannot delete keys."),
    };
}
