using System.Globalization;
using Mosaik.Primitives;

namespace Mosaik.Backups.Protocol;

/// <summary>The value of <c>Backup</c> or <c>RestoreFrom</c>: the URL of a store, and an optional point in time.</summary>
internal sealed record BackupLocation(Uri Url, DateTimeOffset? Time)
{
    private static readonly string[] TimeFormats = ["yyyy-MM-dd'T'HH:mmzzz", "yyyy-MM-dd'T'HH:mm:ss.FFFFFFFzzz"];

    /// <summary>
    /// A hash of the URL and the time. A backup records it, so that the same <c>RestoreFrom</c> is applied only once. Credentials and
    /// options do not affect it.
    /// </summary>
    public UniqueId Digest => UniqueId.From("mosaik.net/backup/restore").Derive(FormattableString.Invariant($"{this}@{Time?.ToUnixTimeMilliseconds()}"));

    /// <summary>Parses <c>URL</c> or <c>URL@TIME</c>. An at sign that is part of the URL must be escaped as <c>%40</c>.</summary>
    /// <exception cref="FormatException">The URL or the time is invalid. The message does not repeat the text, which may contain credentials.</exception>
    public static BackupLocation Parse(string text)
    {
        var parts = SettingText.Trim(text).Split('@', 2);
        if (!Uri.TryCreate(parts[0], UriKind.Absolute, out var url) || url is { IsFile: true, Host.Length: > 0 })
            throw new FormatException("the value must be a URL such as file:///backups/shop (with three slashes) or s3://bucket/shop");
        return new BackupLocation(url, parts is [_, var time] ? ParseTime(time) : null);
    }

    /// <exception cref="FormatException">The text is not an ISO 8601 time with a time zone.</exception>
    public static DateTimeOffset ParseTime(string text) => DateTimeOffset.TryParseExact(
        text.Replace("Z", "+00:00", StringComparison.Ordinal), TimeFormats, CultureInfo.InvariantCulture, DateTimeStyles.None, out var time)
        ? time
        : throw new FormatException("the time must have a date and a time zone, such as 2026-12-27T10:00Z");

    public static string FormatTime(long unixMilliseconds) =>
        DateTimeOffset.FromUnixTimeMilliseconds(unixMilliseconds).ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    /// <summary>Returns the URL without its query, which may contain credentials.</summary>
    public override string ToString() => Url.GetLeftPart(UriPartial.Path).TrimEnd('/');
}
