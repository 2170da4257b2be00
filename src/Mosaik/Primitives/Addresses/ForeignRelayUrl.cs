using System.Buffers;

namespace Mosaik.Primitives;

/// <summary>
/// Validates relay URLs from other implementations. It accepts any output of a WHATWG URL serializer, which is more than this library
/// publishes. URLs that such a serializer would rewrite are rejected, because a Rust node re-encodes a peer entry before it verifies the
/// signature.
/// </summary>
/// <remarks>
/// The URL is reduced to the strict form of <see cref="RelayUrl"/>: user info, query and fragment are validated and removed, and characters
/// that only the strict form rejects are replaced.
/// </remarks>
internal static class ForeignRelayUrl
{
    private const char Replacement = 'a';
    private const string OnlyInHosts = "!$&'()*+,;=`{}~\"";
    private const string OnlyInPaths = "|[]^";
    private static readonly SearchValues<char> UserCharacters = SearchValues.Create(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~!$&'()*+,%");

    /// <summary>Whether a WHATWG serializer would leave the URL unchanged.</summary>
    public static bool IsCanonical(string url)
    {
        if (RelayUrl.IsCanonical(url))
            return true;
        var scheme = url.IndexOf("://", StringComparison.Ordinal) + 3;
        var path = scheme < 3 ? -1 : url.IndexOf('/', scheme);
        if (path < 0 || !TryRemoveSuffix(ref url, '#', "\"<>`", path) || !TryRemoveSuffix(ref url, '?', "\"<>'#", path))
            return false;
        var host = url[scheme..path];
        var at = host.LastIndexOf('@');
        if (at >= 0 && !IsUserInfo(host.AsSpan(0, at)))
            return false;
        host = Replace(host[(at + 1)..], OnlyInHosts).Replace("xn--", "aaaa", StringComparison.Ordinal);
        return RelayUrl.IsCanonical(url[..scheme] + host + Replace(url[path..], OnlyInPaths));
    }

    /// <summary>
    /// Removes the query or fragment that starts at <paramref name="delimiter"/>. Returns false if it has characters that must be escaped.
    /// </summary>
    private static bool TryRemoveSuffix(ref string url, char delimiter, string escaped, int from)
    {
        var start = url.IndexOf(delimiter, from);
        if (start < 0)
            return true;
        var part = url.AsSpan(start + 1);
        url = url[..start];
        return !part.ContainsAnyExceptInRange('!', '~') && !part.ContainsAny(escaped);
    }

    /// <summary>Accepts a name, a password or both. A serializer never writes an empty password or empty user info.</summary>
    private static bool IsUserInfo(ReadOnlySpan<char> user)
    {
        var colon = user.IndexOf(':');
        ReadOnlySpan<char> name = colon < 0 ? user : user[..colon], password = colon < 0 ? default : user[(colon + 1)..];
        return (colon < 0 ? !name.IsEmpty : !password.IsEmpty)
            && !name.ContainsAnyExcept(UserCharacters) && !password.ContainsAnyExcept(UserCharacters);
    }

    private static string Replace(string text, string characters) =>
        string.Create(text.Length, (text, characters), static (span, state) =>
        {
            for (var i = 0; i < span.Length; i++)
                span[i] = state.characters.Contains(state.text[i], StringComparison.Ordinal) ? Replacement : state.text[i];
        });
}
