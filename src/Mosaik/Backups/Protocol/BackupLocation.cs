using System.Globalization;
using Mosaik.Primitives;

namespace Mosaik.Backups.Protocol;

/// <summary>The value of <c>Backup</c> or <c>RestoreFrom</c>: the URL of a store, and an optional point in time.</summary>
internal sealed record BackupLocation(Uri Url, DateTimeOffset? Time)
{
    private static readonly string[] TimeFormats =
    [
        .. from time in (string[])["yyyy-MM-dd'T'HH:mm", "yyyy-MM-dd'T'HH:mm:ss.FFFFFFF", "yyyyMMdd'T'HHmmss.FFFFFFF", "ddd, dd MMM yyyy HH:mm:ss"]
           from zone in (string[])["zzz", "zz", "'Z'", "'UTC'", "'GMT'", "'+0000 UTC'"]
           from space in (string[])["", " "]
           select time + space + zone,
    ];

    /// <summary>
    /// A hash of the URL and the time. A backup records it, so that the same <c>RestoreFrom</c> is applied only once. Credentials and
    /// options do not affect it.
    /// </summary>
    public UniqueId Digest => UniqueId.From("mosaik.net/backup/restore").Derive(FormattableString.Invariant($"{this}@{Time?.ToUnixTimeMilliseconds()}"));

    /// <summary>Parses <c>URL</c> or <c>URL@TIME</c>. An at sign that is part of the URL must be escaped as <c>%40</c>.</summary>
    /// <exception cref="FormatException">The URL or the time is invalid. The message does not repeat the text, which may contain credentials.</exception>
    public static BackupLocation Parse(string text) => Parse(text, OperatingSystem.IsWindows());

    /// <inheritdoc cref="Parse(string)"/>
    public static BackupLocation Parse(string text, bool isWindows)
    {
        var parts = SettingText.TrimBounded(text).Split('@', 2);
        if (parts is [_, var suffix] && suffix.AsSpan().ContainsAny('/', '?'))
            throw new FormatException("only a time such as 2026-12-27T10:00Z may follow the @. Write an @ that is part of the URL as %40");
        return new BackupLocation(ParseUrl(parts[0], isWindows), parts is [_, var time] ? ParseTime(time) : null);
    }

    /// <summary>Parses a time as ISO 8601, .NET, PostgreSQL, HTTP and container logs write it.</summary>
    /// <exception cref="FormatException">The text is not a time with a date and a time zone.</exception>
    public static DateTimeOffset ParseTime(string text)
    {
        const int DateLength = 10, MaxFractionDigits = 7;
        text = SettingText.TrimBounded(text, SettingText.MaxScalarLength).ToUpperInvariant();
        if (text.Length > DateLength && char.IsAsciiDigit(text[0]) && text[DateLength] is ' ' or 'T')
            text = $"{text[..DateLength]}T{text[(DateLength + 1)..]}".Replace(',', '.');
        if (text.Split('.') is [var seconds, var rest] && rest.AsSpan().IndexOfAnyExceptInRange('0', '9') is > MaxFractionDigits and var digits)
            text = $"{seconds}.{rest[..MaxFractionDigits]}{rest[digits..]}";
        return DateTimeOffset.TryParseExact(text, TimeFormats, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
            ? time
            : throw new FormatException("the time must have a date, a time of day and a time zone (Z, UTC or an offset), such as 2026-12-27T10:00Z");
    }

    public static string FormatTime(long unixMilliseconds) =>
        DateTimeOffset.FromUnixTimeMilliseconds(unixMilliseconds).ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture);

    /// <summary>Returns the URL without its query, which may contain credentials.</summary>
    public override string ToString() => Url.GetLeftPart(UriPartial.Path).TrimEnd('/');

    private static Uri ParseUrl(string text, bool isWindows)
    {
        // RFC 8089 has two more spellings of a local path.
        foreach (var prefix in (string[])["file://localhost/", "file:/"])
        {
            if (text.StartsWith(prefix, StringComparison.OrdinalIgnoreCase) && !text.AsSpan(prefix.Length).StartsWith('/'))
                text = "file:///" + text[prefix.Length..];
        }

        return (Uri.TryCreate(text, UriKind.Absolute, out var url) ? url : null) switch
        {
            null => throw new FormatException("the value must be a URL such as file:///backups/shop (with three slashes) or s3://bucket/shop"),
            { Fragment.Length: > 0 } => throw new FormatException("the URL must not contain #. Remove a comment, or write a # in a name as %23"),
            { IsFile: true, Query.Length: > 0 } => throw new FormatException("a file URL must not have options. Write a ? in a name as %3F"),
            { IsFile: true, Host.Length: > 0 } when !isWindows => throw new FormatException(
                "the value names a network share, which only Windows can open. Use a mounted directory, such as file:///backups/shop (with three slashes)"),
            { IsFile: true, LocalPath: not ['/', ..] } when !isWindows => throw new FormatException(
                "the value is a Windows path, but this system is not Windows. Use a URL such as file:///backups/shop"),
            var validUrl => validUrl,
        };
    }
}
