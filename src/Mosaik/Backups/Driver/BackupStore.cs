namespace Mosaik.Backups.Driver;

/// <summary>A strongly consistent object store that holds a continuous backup (docs/protocol/continuous-backup.md#stores). Thread-safe.</summary>
/// <remarks>
/// Names are relative to the store's URL, and consist of lowercase letters, digits, hyphens and slashes. A request that has failed may still
/// take effect later. A missing bucket is an error, because a mistyped URL must not look like an empty backup.
/// </remarks>
internal abstract class BackupStore : IDisposable
{
    /// <summary>The size above which <see cref="ReadAsync"/> must throw instead of allocating memory.</summary>
    public const int MaxObjectBytes = 256 << 20;

    /// <summary>Whether a write has shown that the store keeps the versions of deleted objects.</summary>
    public bool IsVersioned { get; protected set; }

    /// <summary>Describes a failed request for the status. The exception's message is omitted, because it may contain a signed URL.</summary>
    public virtual string DescribeError(Exception error) => error.GetType().Name;

    /// <summary>Creates an object atomically. Returns false, and changes nothing, if the name exists.</summary>
    public abstract Task<bool> TryCreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken);

    /// <summary>Writes an object atomically. An existing object with that name has equivalent content, so the store may keep either.</summary>
    public virtual Task WriteAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken) =>
        TryCreateAsync(name, content, cancellationToken);

    /// <summary>Returns the content of an object in a new array, or null if the object does not exist.</summary>
    public abstract Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken);

    /// <summary>
    /// Lists all objects below a prefix that ends with a slash, in ordinal order. Callers often stop early, so pages must be fetched on demand.
    /// </summary>
    public abstract IAsyncEnumerable<StoredObject> ListAsync(string prefix, CancellationToken cancellationToken);

    /// <summary>Deletes an object if it exists.</summary>
    public abstract Task DeleteAsync(string name, CancellationToken cancellationToken);

    public abstract void Dispose();

    /// <summary>Describes a server's response. The code is untrusted, so it is shown only if it is a short identifier.</summary>
    protected static string DescribeResponse(int status, string? code) =>
        FormattableString.Invariant($"HTTP {status}") + (code is { Length: > 0 and <= 64 } && code.All(char.IsAsciiLetterOrDigit) ? $" ({code})" : "");
}

/// <summary>An object in a listing. The name includes the prefix that was listed.</summary>
internal readonly record struct StoredObject(string Name, long Bytes);
