using System.Buffers;

namespace Mosaik.Primitives;

/// <summary>
/// Checks that a relay URL from another implementation is canonical, meaning that parsing and serializing it according to the WHATWG URL
/// standard leaves it unchanged. Rust nodes re-encode a peer entry before they verify its signature, so any other URL would invalidate the
/// signature.
/// </summary>
/// <remarks>
/// <see cref="RelayUrl"/> accepts only the subset of canonical URLs that this library publishes. To reuse that check, this class validates
/// and removes the user info, query and fragment. It then substitutes a placeholder for each character that is canonical but outside the
/// subset.
/// </remarks>
internal static class ForeignRelayUrl
{
    private const char Placeholder = 'a';
    private const string ExtraHostCharacters = "!$&'()*+,;=`{}~\"";
    private const string ExtraPathCharacters = "|[]^";
    private const string ForbiddenInFragment = "\"<>`", ForbiddenInQuery = "\"<>'#";
    private static readonly SearchValues<char> UserCharacters = SearchValues.Create(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~!$&'()*+,%");

    /// <summary>Whether a WHATWG serializer would leave the URL unchanged.</summary>
    public static bool IsCanonical(string url)
    {
        if (RelayUrl.IsCanonical(url))
            return true;
        var schemeEnd = url.IndexOf("://", StringComparison.Ordinal);
        if (schemeEnd < 0)
            return false;
        var authorityStart = schemeEnd + "://".Length;
        var pathStart = url.IndexOf('/', authorityStart);
        if (pathStart < 0)
            return false;
        if (!TryRemoveSuffix(ref url, '#', ForbiddenInFragment, pathStart) || !TryRemoveSuffix(ref url, '?', ForbiddenInQuery, pathStart))
            return false;
        var host = url[authorityStart..pathStart];
        var atSignIndex = host.LastIndexOf('@');
        if (atSignIndex >= 0 && !IsCanonicalUserInfo(host.AsSpan(0, atSignIndex)))
            return false;
        // Also hide the Punycode prefix, because RelayUrl checks such labels more strictly than the standard does.
        host = ReplaceWithPlaceholder(host[(atSignIndex + 1)..], ExtraHostCharacters).Replace("xn--", "aaaa", StringComparison.Ordinal);
        return RelayUrl.IsCanonical(url[..authorityStart] + host + ReplaceWithPlaceholder(url[pathStart..], ExtraPathCharacters));
    }

    /// <summary>
    /// Removes the query or fragment that starts at <paramref name="delimiter"/>. Returns false if it has characters that must be escaped.
    /// </summary>
    private static bool TryRemoveSuffix(ref string url, char delimiter, string forbiddenCharacters, int startIndex)
    {
        var start = url.IndexOf(delimiter, startIndex);
        if (start < 0)
            return true;
        var part = url.AsSpan(start + 1);
        url = url[..start];
        return !part.ContainsAnyExceptInRange('!', '~') && !part.ContainsAny(forbiddenCharacters);
    }

    /// <summary>
    /// Whether the user info is canonical: a name, a password or both. A WHATWG serializer never writes an empty password or empty user
    /// info.
    /// </summary>
    private static bool IsCanonicalUserInfo(ReadOnlySpan<char> userInfo)
    {
        var colon = userInfo.IndexOf(':');
        if (colon < 0)
            return !userInfo.IsEmpty && !userInfo.ContainsAnyExcept(UserCharacters);
        var password = userInfo[(colon + 1)..];
        return !password.IsEmpty && !userInfo[..colon].ContainsAnyExcept(UserCharacters) && !password.ContainsAnyExcept(UserCharacters);
    }

    private static string ReplaceWithPlaceholder(string text, string characters) =>
        string.Create(text.Length, (text, characters), static (span, state) =>
        {
            for (var i = 0; i < span.Length; i++)
                span[i] = state.characters.Contains(state.text[i], StringComparison.Ordinal) ? Placeholder : state.text[i];
        });
}
