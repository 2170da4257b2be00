using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.Extensions.Logging;

namespace Mosaik.AspNetCore.Keys;

/// <summary>
/// Migrates ASP.NET Core Data Protection keys from the application's previous repository to the replicated repository, which is a map that
/// all servers share. Reads both, and copies the previous repository's XML elements into the map.
/// </summary>
/// <remarks>
/// New elements are written to both stores, because the application's previous release reads only the previous repository. That release
/// still runs during a rolling update and after a rollback.
/// </remarks>
internal sealed partial class MigratingKeyRepository(IXmlRepository previousRepository, KeyRepository replicatedRepository, ILogger logger) : IXmlRepository
{
    private int _hasRead;

    public IReadOnlyCollection<XElement> GetAllElements()
    {
        IReadOnlyCollection<XElement> elements;
        try
        {
            elements = previousRepository.GetAllElements();
        }
        catch (Exception error)
        {
            var replicatedElements = replicatedRepository.GetAllElements();
            if (replicatedElements.Count == 0)
                throw; // returning an empty key ring would sign out all users
            PreviousFailed(logger, error);
            return replicatedElements;
        }

        if (Interlocked.Exchange(ref _hasRead, 1) == 0 && !elements.Any(static element => element.Name == "key"))
            replicatedRepository.WarnIfNothingWasImported(previousRepository);
        replicatedRepository.Import(elements, areNew: false);
        return [.. elements.Concat(replicatedRepository.GetLocalElements()).DistinctBy(GetIdentity, StringComparer.Ordinal)];
    }

    public void StoreElement(XElement element, string friendlyName)
    {
        previousRepository.StoreElement(element, friendlyName);
        replicatedRepository.Import([element], areNew: true);
        replicatedRepository.NotifyChanged();
    }

    /// <summary>Identifies duplicates. Data Protection rejects a key ring that has the same key id twice.</summary>
    internal static string GetIdentity(XElement element) =>
        element.Name == "key" && element.Attribute("id") is { } id ? id.Value : element.ToString(SaveOptions.DisableFormatting);

    [LoggerMessage(7302, LogLevel.Warning,
        "The previous Data Protection key repository could not be read, so only the keys in the map are used, and no key can be added or revoked. "
        + "If the migration is complete, remove ImportExistingKeys.")]
    private static partial void PreviousFailed(ILogger logger, Exception error);
}
