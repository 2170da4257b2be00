using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace Mosaik.Backups.Driver;

/// <summary>Finds the store for a URL scheme. An application enables a cloud store by referencing its package, without any code.</summary>
internal static class BackupStores
{
    /// <exception cref="FormatException">The URL is invalid, or the application does not reference the package for its scheme.</exception>
    public static BackupStore Open(Uri url, TaskScheduler scheduler) => url.Scheme switch
    {
        "file" => new DirectoryBackupStore(url.LocalPath, scheduler),

        // The type names are constants, so that trimming and Native AOT keep the types of a referenced package.
        "s3" => Create(Type.GetType("Mosaik.Backup.S3.S3BackupStore, Mosaik.Backup.S3"), "MosaikNet.Backup.S3", url),
        "azure" => Create(Type.GetType("Mosaik.Backup.Azure.AzureBackupStore, Mosaik.Backup.Azure"), "MosaikNet.Backup.Azure", url),
        _ => throw new FormatException("the URL must start with file://, s3:// or azure://"),
    };

    private static BackupStore Create([DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] Type? type, string package, Uri url) =>
        type?.GetConstructor([typeof(Uri)])?.Invoke(BindingFlags.DoNotWrapExceptions, null, [url], null) as BackupStore
        ?? throw new FormatException($"the application must reference the package {package} to use {url.Scheme}:// URLs");
}
