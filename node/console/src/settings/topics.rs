//! Arranges the fields of a settings form in cards.

use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::pages::IconData;

use super::form::{SettingsArea, SettingsForm};

/// One card of a form.
pub(super) struct Topic<'a> {
    pub(super) icon: &'static IconData,
    pub(super) title: SafeHtml<'a>,
    /// The keys, in order and separated by spaces. `*` stands for those that no topic lists, such as a new setting.
    keys: &'static str,
    /// Whether the card is closed at first.
    pub(super) is_rare: bool,
}

/// The index of a field's topic, and its position there.
pub(super) fn position(topics: &[Topic<'_>], key: &str) -> (usize, usize) {
    let find = |key: &str| {
        let mut topics = topics.iter().enumerate();
        topics.find_map(|(index, topic)| Some((index, topic.keys.split(' ').position(|known| known == key)?)))
    };
    find(key).or_else(|| find("*")).unwrap_or_default()
}

pub(super) fn topics<'a>(text: &'a Texts, form: &SettingsForm) -> Vec<Topic<'a>> {
    let card = |icon, title, keys| Topic { icon, title, keys, is_rare: false };
    let rare = |icon, title, keys| Topic { icon, title, keys, is_rare: true };
    let (advanced, text) = (rare(icons::LuSlidersHorizontal, text.settings.advanced(), "*"), &text.settings_topics);
    let connection = |keys| card(icons::LuPlug, text.connection(), keys);
    let users = |keys| card(icons::LuUsers, text.users(), keys);
    match form.area {
        SettingsArea::Site => vec![
            card(icons::LuSettings2, text.general(), "name help accent *"),
            card(icons::LuImage, text.images(), "logo dark_logo background"),
        ],
        SettingsArea::Mail => {
            let oauth = "oauth_token_url oauth_client_id oauth_client_secret oauth_scope oauth_refresh_token";
            vec![connection("server from user password"), rare(icons::LuKeyRound, text.oauth(), oauth), advanced]
        }
        SettingsArea::Directory => {
            let kerberos = "kerberos_realm kerberos_attribute kerberos_manual hbac_group hbac_service";
            let kerberos = rare(icons::LuTicket, text.kerberos(), kerberos);
            vec![connection("urls bind_dn password ca"), users("people groups trust_email"), kerberos, advanced]
        }
        SettingsArea::Provider => {
            let keys = match form.protocol.as_str() {
                "oauth2" => {
                    "name title issuer authorization_endpoint token_endpoint userinfo_endpoint scopes claims \
                     client_id client_secret"
                }
                "github" => "name title client_id client_secret",
                _ => "name title issuer client_id client_secret",
            };
            vec![connection(keys), users("new_users trust_email allowed_groups all_accounts"), advanced]
        }
        SettingsArea::Policies => vec![
            card(icons::LuSmartphone, text.two_factor(), "two_factor two_factor_groups two_factor_grace_days"),
            card(icons::LuKeyRound, text.passwords(), "*"),
        ],
        SettingsArea::Integration(_) => vec![
            connection("name url token preset format provider link_claim"),
            card(icons::LuSettings2, text.options(), "user_name send_groups send events groups paused"),
            advanced,
        ],
        SettingsArea::Notifications => vec![card(icons::LuBell, text.alarms(), "*")],
        SettingsArea::Keycloak | SettingsArea::General(_) => vec![card(icons::LuSettings2, text.options(), "*")],
    }
}
